#include "door/kafka/call.h"

#include <algorithm>
#include <utility>

namespace coterie::door::kafka {

std::int16_t Call::Tell(KafkaError error) const {
  if (error != KafkaError::kNone)
    door.world.metrics().counter(Metric::kRequestErrors, {"kafka", NameOf(error)}).Add();
  return Code(error);
}

bool Call::Reserve(std::size_t more) {
  if (overflows) return false;
  reserved += more;
  if (reserved > door.options.limits.reply_bytes_max) {
    Tell(KafkaError::kMessageTooLarge);
    door.world.log().Info("kafka",
                          "closing the connection of {}: no room for a response of over {} bytes",
                          client.address, reserved);
    overflows = true;
  } else if (reserved > held.bytes() && reserved <= runtime::kSmallAccountBytes) {
    held.Resize(reserved);  // an admitted request does not fail for so little
  } else if (reserved > held.bytes()) {
    overflows = !held.TryGrow(reserved - held.bytes());
  }
  return !overflows;
}

runtime::Task<bool> Call::AwaitMemory(Instant deadline) {
  const std::size_t most = door.options.limits.reply_bytes_max;
  if (reserved > most) co_return false;
  // The handler stopped before it knew the whole size.
  const std::size_t wanted = std::min(2 * std::exchange(reserved, 0), most);
  held.Resize(0);
  const Status admitted = co_await held.Admit(wanted, deadline);
  overflows = !admitted;
  co_return !overflows;
}

Instant Call::Until(std::int32_t timeout_ms) const {
  constexpr std::chrono::milliseconds kMost = std::chrono::minutes(5);
  const Duration timeout = timeout_ms > 0 ? std::min(std::chrono::milliseconds(timeout_ms), kMost)
                                          : door.options.limits.request_timeout;
  return door.world.Now() + timeout;
}

runtime::Task<void> Call::CatchUp() {
  constexpr Duration kWithin = 1s;
  catalog_stale = true;
  if (IsCutOff()) co_return;
  const Status current = co_await door.streams.CatchUp(door.world.Now() + kWithin);
  catalog_stale = !current;
  if (current) door.has_caught_up = true;
}

}  // namespace coterie::door::kafka
