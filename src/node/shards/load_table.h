#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "coterie/load.pb.h"
#include "placement/cluster_load.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The load reports that the control leader has received in its term. Pure.
class LoadTable {
 public:
  /// Forgets everything. Nodes report all that they know to each new leader.
  void Reset(Term term, Instant now);
  Term term() const { return term_; }

  /// Forgets the shards and nodes that have left the map. Call it before the functions below.
  void Follow(placement::ClusterMapPtr map);
  void Add(const load::Report& report, Instant now);
  /// The leader of `term` has handed the shard over to `to`, which may not have reported yet.
  void NoteTransfer(ShardId shard, Term term, NodeId to);
  /// Asks `reachable` about every node.
  void Probe(const std::function<bool(NodeId)>& reachable);

  /// Whether every node has reported, or has had the time to.
  bool IsComplete(Instant now) const;
  placement::ClusterLoad Snapshot(Instant now) const;

  /// Grows with every change.
  std::uint64_t revision() const { return revision_; }
  /// Grows when a node's state changes, or a shard reports for the first time.
  std::uint64_t major_revision() const { return major_revision_; }
  /// The keyspaces with a changed shard since the last call.
  std::set<std::string> TakeChangedKeyspaces() { return std::exchange(changed_keyspaces_, {}); }

 private:
  void AddShard(NodeId from, const load::Shard& shard, Instant now);
  void SetNode(NodeId node, const placement::NodeLoad& load);

  Term term_;
  Instant began_{};
  placement::ClusterMapPtr map_ = std::make_shared<const placement::ClusterMap>();
  placement::ClusterLoad load_;
  std::map<NodeId, std::pair<std::uint32_t, std::uint64_t>> newest_;  // incarnation and sequence
  std::set<NodeId> finished_;  // have reported all their shards
  bool all_finished_ = false;  // at some time in this term
  std::set<std::string> changed_keyspaces_;
  std::uint64_t revision_ = 0;
  std::uint64_t major_revision_ = 0;
};

}  // namespace coterie::node
