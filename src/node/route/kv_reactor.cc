#include "node/route/kv_reactor.h"

#include <algorithm>

#include "keyspace/traits.h"
#include "resilience/backoff.h"

namespace coterie::node {

std::optional<std::size_t> OtherKvReactor(const Directory& directory, std::string_view keyspace) {
  const ShardLocator* const locator = directory.locator();
  if (locator == nullptr) return std::nullopt;
  const placement::ClusterMapPtr map = directory.map();
  const placement::Keyspace* const found = map->Find(keyspace);
  if (found == nullptr || keyspace::TraitsOf(found->promise).model != keyspace::Model::kKv) {
    return std::nullopt;
  }
  const ShardTable::Entry* const entry = locator->table()->Find(found->shards.front().id);
  if (entry == nullptr || !entry->local || entry->reactor == locator->index()) return std::nullopt;
  return entry->reactor;
}

runtime::Task<void> AwaitKvReplica(const Reactor* reactor, std::string keyspace) {
  constexpr Duration kOpenTimeout = 500ms;
  runtime::World& world = reactor->lane->world();
  const Directory& directory = reactor->shards->directory();
  const auto is_active_here = [&directory](const placement::ShardReplica& replica) {
    return replica.node == directory.self() && replica.phase == placement::Phase::kActive;
  };
  const Instant until = world.Now() + kOpenTimeout;
  resilience::Backoff backoff(resilience::kConflictRetry);
  while (directory.kv(keyspace) == nullptr && world.Now() < until) {
    const View view = directory.Find(keyspace);
    if (view.keyspace == nullptr) break;
    if (std::ranges::none_of(view.keyspace->shards.front().replicas, is_active_here)) break;
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
}

runtime::Task<Result<KvStatus>> KvStatusOf(runtime::World* world, const Directory* directory,
                                           std::string keyspace, Instant deadline) {
  return RunAtKvReplica<KvStatus>(
      world, directory, std::move(keyspace), deadline,
      [](const KvClient& here) { return runtime::Ready(here.status()); });
}

}  // namespace coterie::node
