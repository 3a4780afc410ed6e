#include "door/admin/pending_effects.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "keyspace/staging.h"
#include "node/kind/ranges.h"
#include "service/relay/layout.h"
#include "service/relay/relay_client.h"

namespace coterie::door::admin {

using runtime::Task;

namespace {

/// Enough for an election.
constexpr Duration kBacklogQueryTimeout = 3s;
constexpr Duration kBacklogQueryPause = 100ms;

/// Half is enough, since a replica that is still joining has no vote.
bool MayHaveQuorum(const Call& call, const placement::Shard& shard) {
  const auto is_live = [&call](const placement::ShardReplica& replica) {
    return call.parts.detector->HealthOf(replica.node).health != node::Health::kDead;
  };
  return 2 * std::ranges::count_if(shard.replicas, is_live) >= std::ssize(shard.replicas);
}

/// Whether the keyspace's relay has ever had work; nullopt: the keyspace cannot be read.
Task<std::optional<bool>> HasRelayState(Call* call, std::string keyspace, Instant until) {
  while (call->Now() < until && DropAwaitsEffects(*call, keyspace)) {
    const Instant deadline = std::min(until, call->Now() + kBacklogQueryTimeout);
    const auto reader = call->parts.directory->ranges()->Begin(
        keyspace, {.isolation = txn::Isolation::kSnapshot}, deadline);
    if (!reader) break;
    const auto state = co_await (*reader)->Get(relay::StateKey());
    if (state) co_return state->has_value();
    co_await runtime::Sleep(call->node.world().executor(), kBacklogQueryPause);
  }
  co_return std::nullopt;
}

}  // namespace

bool DropAwaitsEffects(const Call& call, const std::string& keyspace) {
  if (call.Query("force") == "1" || call.parts.relays == nullptr) return false;
  const placement::ClusterMapPtr map = call.parts.directory->map();
  const placement::Keyspace* const found = map->Find(keyspace);
  return found != nullptr && found->promise.partition == keyspace::Partition::kRange &&
         !keyspace::IsStaged(keyspace) && !call.parts.control->IsBeingRestored(keyspace) &&
         MayHaveQuorum(call, found->shards.front());
}

Task<Status> AwaitEffectsBeforeDrop(Call* call, std::string keyspace, Instant until) {
  if (!DropAwaitsEffects(*call, keyspace)) co_return Ok();
  node::RelayClient relay(call->node.world(), *call->parts.relays, *call->parts.directory);
  const Instant began = call->Now();
  const std::optional<bool> has_state =
      co_await HasRelayState(call, keyspace, std::max(until, began + kBacklogQueryTimeout));
  // The first effects of a keyspace may be waiting for their step.
  if (has_state == false)
    co_await relay.RefreshBacklog(keyspace, call->Now() + kBacklogQueryTimeout);
  Status delivered;
  if (has_state == true || relay.BacklogOf(keyspace) > 0)
    delivered = co_await relay.AwaitAll(keyspace, std::max(until, call->Now() + 1s));
  call->deadline += call->Now() - began;
  if (delivered || delivered.error().code == ErrorCode::kNoKeyspace) co_return Ok();
  co_return Fail(ErrorCode::kInvalidArgument,
                 fmt::format("'{}' has records or events that are not yet delivered, and `coterie "
                             "jobs` shows why. Try again later, or discard them with --force "
                             "(`force=1` over HTTP).",
                             call->name()));
}

}  // namespace coterie::door::admin
