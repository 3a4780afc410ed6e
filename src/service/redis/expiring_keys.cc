#include "service/redis/expiring_keys.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/knob.h"
#include "model/redis/reply/text.h"
#include "service/redis/cache/cache.h"
#include "service/redis/raft.h"

namespace coterie::redis::ordered {

runtime::Task<Result<ExpiringKeys>> RaftJobs::CountExpiring(Instant deadline) {
  constexpr Knob kKeysPerTurn{"redis.expiring_keys", 100};
  const KeyRange range = Expiries();
  ExpiringKeys found;
  for (kv::Store::VisitProgress progress{.revision = 0, .next = {}}; !progress.done;) {
    co_await runtime::Yield(world_.executor());
    if (world_.Now() >= deadline) co_return Fail(ErrorCode::kTimedOut, "counting TTLs");
    node::KvKeyspace* const keyspace = keyspace_();
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNotReplica, "the replica has moved");
    progress.revision = keyspace->store().revision();
    std::vector<std::string> keys;
    COT_CO_TRY(keyspace->store().VisitSome(range.begin, range.end, progress, kKeysPerTurn.value(),
                                           [&keys](std::string_view record, auto, auto) {
                                             keys.push_back(KeyOfExpiry(record));
                                             return true;
                                           }));
    // An expiry record outlives a value that was overwritten, so each key is looked up.
    Objects objects(keyspace->store(), surroundings());
    for (const std::string& key : keys) {
      found.Add(objects.Glance(key).expires_at_ms, objects.now_ms());
    }
  }
  if (HasRedisModel()) COT_CO_TRY(co_await cache().CountDeadlines(&found, deadline));
  co_return found;
}

runtime::Task<std::string> EncodeExpiring(runtime::Task<Result<ExpiringKeys>> count) {
  const Result<ExpiringKeys> found = co_await std::move(count);
  if (!found) co_return Encoded(found.error(), 2);
  co_return fmt::format("+{} {}\r\n", found->count, found->mean_ttl_ms());
}

std::optional<ExpiringKeys> DecodeExpiring(std::string_view reply) {
  const std::size_t space = reply.find(' ');
  if (!reply.starts_with('+') || space == std::string_view::npos) return std::nullopt;
  const auto count = ParseInteger(reply.substr(1, space - 1));
  const auto mean_ms = ParseInteger(reply.substr(space + 1, reply.find('\r') - space - 1));
  if (!count || !mean_ms) return std::nullopt;
  return ExpiringKeys{static_cast<std::uint64_t>(*count),
                      static_cast<double>(*count) * static_cast<double>(*mean_ms)};
}

}  // namespace coterie::redis::ordered
