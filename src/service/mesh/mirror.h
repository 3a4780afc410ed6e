#pragma once

#include <cstdint>
#include <optional>
#include "mesh/registry.h"
#include "node/kind/feeds.h"
#include "node/route/kv_client.h"
#include "node/route/shard_client.h"
#include "node/route/version_relay.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "service/mesh/subscriptions.h"

namespace coterie::mesh {

using runtime::Task;

/// Holds the registry's index in decimal. It sorts after all records and is the last change of each
/// write, so it ends both the scan and each transaction in the change feed.
inline constexpr char kIndexKey[] = "~index";
/// Comes before the key of each record. Without it, a grant such as `kv/app` would also cover a
/// stored record, which its user could then forge through Redis.
inline constexpr std::string_view kRecordPrefix = "registry/";
inline constexpr Duration kRegistryTimeout = 7s;

/// This node's copy of the registry, which follows the keyspace's change feed. It keeps its last
/// state while the node is cut off.
class Mirror {
 public:
  /// All outlive it.
  Mirror(runtime::World& world, node::ShardClient& shards, node::Peers& peers, node::Feeds& feeds);
  void Start();

  runtime::World& world() const { return world_; }
  node::ShardClient& shards() const { return shards_; }
  const node::KvClient& keyspace() const { return keyspace_; }
  /// nullopt: the keyspace does not exist.
  std::optional<ShardId> shard() const;

  Registry& registry() { return registry_; }
  runtime::Notification& changed() { return changed_; }
  Subscriptions& subscriptions() { return subscriptions_; }
  /// False: the registry has not been loaded since the start, and must not be taken for empty.
  bool ready() const;
  /// The registry has every write that was acknowledged more than this long ago.
  Duration age() const { return shard() ? world_.Now() - confirmed_ : Duration(); }
  bool cut_off() const { return age() > 5s; }

  /// Waits until the registry has every write that was acknowledged before the call.
  /// Errors: kNoLeader, kTimedOut.
  Task<Status> Sync(Instant deadline);
  Task<Status> AwaitIndex(std::uint64_t index, Instant deadline);
  /// A linearizable read of the index at this node's replica.
  Task<Result<std::uint64_t>> ReadIndex(Instant deadline);
  /// Tries the replicas on other nodes until one serves the request.
  Task<Result<Reply>> CallReplicas(PeerRequest request, Instant deadline);

 private:
  struct Progress;
  Task<void> Run();
  Task<void> Confirm(ShardId followed);
  Task<Status> ConfirmByRelay(ShardId followed);
  Task<void> Follow(ShardId followed);
  bool Take(const feed::Change& change, Progress& progress);
  Task<Result<std::uint64_t>> FetchIndex(Instant deadline);

  runtime::World& world_;
  node::ShardClient& shards_;
  node::Feeds& feeds_;
  node::KvClient keyspace_;
  Registry registry_;
  std::optional<ShardId> source_;  // of `registry_`
  bool loaded_ = false;
  std::uint64_t newest_ = 0;  // index that is known to exist
  Instant confirmed_;
  node::VersionRelay relay_;
  bool relayed_ = false;  // the relay keeps `newest_` current, so the feed need not be polled
  runtime::Notification feed_wanted_;
  runtime::Notification changed_;
  Subscriptions subscriptions_;
  runtime::MemoryCharge memory_;  // of `registry_`
  runtime::Scope scope_;
};

}  // namespace coterie::mesh
