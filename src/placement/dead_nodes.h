#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <vector>

#include "base/time.h"
#include "placement/cluster_map.h"

// A node is marked as dead once it has been unreachable for `replica_repair_delay`. It stays a
// member, its replicas are rebuilt elsewhere, and it clears the mark when it returns.
namespace coterie::placement {

/// False for a removed node.
bool IsMarkedDead(const ClusterMap& map, NodeId node);

/// Whether the keyspace's replicas move off dead nodes. A multi-leader replica may have writes that
/// only its site knows, and the roster of a pbft keyspace changes only on an operator's request.
bool LeavesDeadNodes(const keyspace::Promise& promise);

/// Whether the planner drops a dead node's replica that cannot report its hand-over. A Raft leader
/// reports for it instead.
bool DropsDeadReplicas(const keyspace::Promise& promise);

/// Whether the voters that are up can finish a move. With DropsDeadReplicas, they also have every
/// write that met the keyspace's quorum.
bool CanReplaceDead(const ClusterMap& map, const keyspace::Promise& promise,
                    std::span<const ShardReplica> replicas,
                    const std::function<bool(NodeId)>& is_up);

/// Updates `shard.replaced` for a change of its replicas to `next`.
void RecordReplaced(const ClusterMap& map, Shard& shard, std::span<const ShardReplica> next);
/// Stops waiting for the writes or the vote of a removed node.
void ForgetReplaced(ClusterMap& map, NodeId node);

/// The most replicas that a request may ask for. A replaced replica may only be cut off and still
/// serve clients, so a level that is meant to overlap with it fails as if it were down.
std::uint32_t QuorumMax(const keyspace::Promise& promise, const Shard& shard);

/// Measures how long nodes have been unreachable.
class OutageTimer {
 public:
  /// The nodes to mark: those that every call for `delay` has found unreachable. A data center
  /// without a reachable node is exempt, since it may be cut off and still serve its clients.
  std::vector<NodeId> Probe(const ClusterMap& map, const std::function<bool(NodeId)>& reachable,
                            Instant now, Duration delay);
  void Reset() { since_.clear(); }

 private:
  std::map<NodeId, Instant> since_;
};

}  // namespace coterie::placement
