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
  return OtherKvReactor(directory, found->shards.front().id);
}

std::optional<std::size_t> OtherKvReactor(const Directory& directory, ShardId shard) {
  const ShardLocator* const locator = directory.locator();
  if (locator == nullptr) return std::nullopt;
  const ShardTable::Entry* const entry = locator->table()->Find(shard);
  if (entry == nullptr || !entry->local || entry->reactor == locator->index()) return std::nullopt;
  return entry->reactor;
}

runtime::Task<void> AwaitKvReplica(const Reactor* reactor, std::string keyspace) {
  const View view = reactor->shards->directory().Find(keyspace);
  if (view.keyspace != nullptr) co_await AwaitKvReplica(reactor, view.keyspace->shards.front().id);
}

runtime::Task<void> AwaitKvReplica(const Reactor* reactor, ShardId shard) {
  constexpr Duration kOpenTimeout = 500ms;
  runtime::World& world = reactor->lane->world();
  const Directory& directory = reactor->shards->directory();
  const auto is_active_here = [&directory](const placement::ShardReplica& replica) {
    return replica.node == directory.self() && replica.phase == placement::Phase::kActive;
  };
  const Instant until = world.Now() + kOpenTimeout;
  resilience::Backoff backoff(resilience::kConflictRetry);
  while (directory.Local(&Kind::kv, shard) == nullptr && world.Now() < until) {
    const placement::ClusterMapPtr map = directory.map();
    const placement::Shard* const placed = map->FindShard(shard);
    if (placed == nullptr || std::ranges::none_of(placed->replicas, is_active_here)) break;
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
}

KvClient KvClientOfShard(runtime::World& world, const Directory& directory, std::string keyspace,
                         ShardId shard) {
  return {world, std::move(keyspace),
          [&directory, shard] { return directory.Local(&Kind::kv, shard); }};
}

runtime::Task<Result<KvStatus>> KvStatusOf(runtime::World* world, const Directory* directory,
                                           std::string keyspace, Instant deadline) {
  return RunAtKvReplica<KvStatus>(
      world, directory, std::move(keyspace), deadline,
      [](const KvClient& here) { return runtime::Ready(here.status()); });
}

}  // namespace coterie::node
