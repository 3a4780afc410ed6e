#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/ids.h"
#include "base/time.h"
#include "placement/shared_map.h"

namespace coterie::placement {

/// What the leader of a Raft shard last reported.
struct ShardLoad {
  NodeId leader{};  ///< 0: it has resigned, and no successor has reported yet
  Term term{};
  std::uint64_t bytes = 0;
  // The rest is known only of range shards.
  double requests = 0;         ///< a second
  std::string balanced{};      ///< a key that halves the requests; "": unknown
  NodeId gateway{};            ///< sends nearly all of its requests; 0: no node does
  bool old_reader = false;     ///< a transaction still reads versions that will soon be purged
  std::uint64_t end_hash = 0;  ///< KeyHash of the key at which it ended then
  Instant reported_at{};
  double sustained = 0;  ///< SustainedRequests at `reported_at`
  friend bool operator==(const ShardLoad&, const ShardLoad&) = default;
};

/// The exponential moving average of the shard's requests over about a minute. Replicas move by it,
/// because a burst is over before a move is.
double SustainedRequests(const ShardLoad& load, Instant now);

struct NodeLoad {
  std::uint64_t disk_bytes = 0;  ///< the size of its data disk; 0: unknown
  bool disk_full = false;
  bool unreachable = false;
  friend bool operator==(const NodeLoad&, const NodeLoad&) = default;
};

/// What the control leader knows about the load of the cluster. Any part may be missing or old, so
/// it affects only where replicas go, and never their safety. A copy shares the shards' entries.
struct ClusterLoad {
  SharedMap<ShardId, ShardLoad, 32> shards{};
  std::map<NodeId, NodeLoad> nodes{};
  /// False while a new leader collects the first reports. Nothing is moved for balance meanwhile.
  bool complete = true;
  /// The leaders of all Raft shards report. A Raft keyspace is then balanced once most of them
  /// have.
  bool from_reports = false;
  Instant now{};
};

}  // namespace coterie::placement
