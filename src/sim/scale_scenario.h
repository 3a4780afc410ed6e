#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/scale_cluster.h"
#include "sim/scale_workload.h"

namespace coterie::sim {

/// A count over the nodes of a cluster.
struct PerNode {
  double median = 0;
  double max = 0;
};

/// The life of a large cluster of whole servers with one range keyspace. Each step returns a
/// measurement, or an error that says what the cluster failed to do.
class ScaleScenario {
 public:
  explicit ScaleScenario(std::uint64_t seed, std::function<void(std::string_view)> log = {})
      : cluster_(seed, std::move(log)), workload_(cluster_) {}

  /// Forms the cluster, creates the keyspace, and writes to every shard.
  Status Start(std::size_t nodes, std::size_t shards);
  /// The writes to sockets that a node sends and receives in a second, when no client is active.
  PerNode MeasureIdleMessages();
  /// The bytes that a node receives for one split, above those that it receives when idle.
  Result<PerNode> MeasureSplitBytes();
  /// Adds nodes under load. Returns the share of all replicas that moved until the cluster settled.
  Result<double> Grow(std::size_t nodes);
  /// Cuts the power of `nodes` nodes, one of which leads the control group. Returns the time until
  /// every shard that still has a majority has committed a transaction.
  Result<Duration> Lose(std::size_t nodes);
  /// Removes the lost nodes under load. Returns the time until those shards have all replicas.
  Result<Duration> Repair();
  /// Writes to those shards once more, and checks the history of all transactions.
  Status Check();

  ScaleCluster& cluster() { return cluster_; }
  std::size_t shards_without_majority() const { return without_majority_.size(); }
  /// The positions of the shards that lost every replica.
  const std::vector<std::size_t>& destroyed_lists() const { return destroyed_lists_; }

 private:
  Status Join(std::size_t nodes);
  Status AppendToAll();
  Status AwaitCommits();
  /// Runs transactions until no replica has moved for a while. Returns when the last one did.
  Result<Instant> AwaitSettled();
  /// "" or a shard that has a majority, but not three active replicas on members.
  std::string FindUnsettled(const placement::ClusterMap& map) const;
  bool HasMajority(std::size_t list) const { return !unavailable_lists_.contains(list); }
  std::vector<runtime::Traffic> Traffic();
  Status Failure(std::string_view what) const;

  ScaleCluster cluster_;
  ScaleWorkload workload_;
  std::size_t shards_ = 0;
  std::vector<double> idle_bytes_;  // received in a second, by machine
  std::set<std::pair<ShardId, NodeId>> joined_;
  std::set<NodeId> lost_;
  std::set<ShardId> without_majority_;
  // By key, because a shard that lost every replica restarts empty, and may then be merged.
  std::set<std::size_t> unavailable_lists_;
  std::vector<std::size_t> destroyed_lists_;
};

}  // namespace coterie::sim
