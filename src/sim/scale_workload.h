#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "check/serializable.h"
#include "sim/scale_cluster.h"

namespace coterie::sim {

inline constexpr char kScaleKeyspace[] = "data";

/// The first key of the keyspace's shard with this position, as the keyspace is created.
std::string ScaleKeyOf(std::size_t shard);

/// List-append transactions on one list in each shard, from random nodes of a ScaleCluster.
class ScaleWorkload {
 public:
  /// `cluster` outlives it, and does not run after it is destroyed.
  explicit ScaleWorkload(ScaleCluster& cluster) : cluster_(cluster) {}

  /// Starts a transaction that reads the lists of `shards` and appends to each. It is retried until
  /// it commits, so its node must stay up.
  void Append(std::vector<std::size_t> shards);
  /// Transactions that have not committed yet.
  std::size_t pending() const { return pending_.size(); }
  /// The first shard and the last error of some of them.
  std::string DescribePending() const;
  std::size_t committed() const { return committed_; }
  Instant last_commit() const { return last_commit_; }
  /// "" or the anomaly in the history so far.
  std::string Check() const;

 private:
  runtime::Task<void> AppendUntilCommitted(server::Server* server, std::uint64_t process,
                                           std::vector<std::size_t> shards);
  runtime::Task<Status> Attempt(server::Server* server, const std::vector<std::size_t>* shards,
                                std::size_t record);
  std::int64_t NowNs() const;

  ScaleCluster& cluster_;
  std::vector<check::ListTransaction> history_;
  std::map<std::uint64_t, std::string> pending_;  // the last error of each process
  std::uint64_t processes_ = 0;
  std::int64_t elements_ = 0;
  std::size_t committed_ = 0;
  Instant last_commit_{};
};

}  // namespace coterie::sim
