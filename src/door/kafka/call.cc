#include "door/kafka/call.h"

#include <algorithm>

namespace coterie::door::kafka {

std::int16_t Call::Tell(KafkaError error) const {
  if (error != KafkaError::kNone)
    door.world.metrics().counter(Metric::kRequestErrors, {"kafka", NameOf(error)}).Add();
  return Code(error);
}

bool Call::Reserve(std::size_t bytes) {
  constexpr std::size_t kAlwaysGranted = 1u << 20;
  if (overflows) return false;
  if (held.bytes() == 0) held = door.replies.Open();
  const std::size_t total = held.bytes() + bytes;
  overflows = total > door.options.limits.reply_bytes_max ||
              (total > kAlwaysGranted && !door.replies.HasRoomFor(bytes));
  if (overflows) {
    Tell(KafkaError::kMessageTooLarge);
    door.world.log().Info("kafka",
                          "closing the connection of {}: no room for a response of over {} bytes",
                          client.address, total);
    return false;
  }
  held.Resize(total);
  return true;
}

Instant Call::Until(std::int32_t timeout_ms) const {
  constexpr std::chrono::milliseconds kMost = std::chrono::minutes(5);
  const Duration timeout = timeout_ms > 0 ? std::min(std::chrono::milliseconds(timeout_ms), kMost)
                                          : door.options.limits.request_timeout;
  return door.world.Now() + timeout;
}

runtime::Task<void> Call::CatchUp() {
  constexpr Duration kWithin = 1s;
  if (IsCutOff()) co_return;
  (void)co_await door.streams.CatchUp(door.world.Now() + kWithin);
}

}  // namespace coterie::door::kafka
