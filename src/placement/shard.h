#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "keyspace/placement.h"
#include "replication/primary/leadership.h"

namespace coterie::placement {

/// Where a replica of a shard stands in a move. Writes go to every replica of every phase; reads
/// and acknowledgements count those that are kActive.
enum class Phase : std::uint8_t {
  kActive = 1,
  kJoining = 2,  ///< takes writes and catches up; it reports when it has everything
  kLeaving = 3,  ///< takes writes until its own are everywhere; it reports that, too
};
std::string_view ToText(Phase phase);
struct ShardReplica {
  NodeId node;
  Phase phase = Phase::kActive;
  bool ready = false;  ///< it has reported, in this phase, what the phase waits for
  NodeId replaces{};   ///< kJoining: whose place it takes when it is ready; 0: a lost one's
  friend bool operator==(const ShardReplica&, const ShardReplica&) = default;
};

/// The split of a leaderless shard into two halves with the same replicas (hash_range.h).
struct ShardSplit {
  Epoch epoch{};  ///< the split is void once the shard has another
  ShardId lower{};
  ShardId upper{};              ///< 0: there is no split
  bool sealed = false;          ///< all replicas have copied the data, and stop serving the shard
  std::vector<NodeId> ready{};  ///< the replicas that have finished the present step
  friend bool operator==(const ShardSplit&, const ShardSplit&) = default;
};

/// One slice of a keyspace. `epoch` grows with every change of `replicas`; a data message with
/// another epoch is refused with the newer map's.
struct Shard {
  ShardId id;
  Epoch epoch;
  std::vector<ShardReplica> replicas;
  primary::Leadership leadership{};  ///< of kinds whose leaders are appointed
  /// Of keyspaces partitioned by range: its first possible key; it ends where the next one begins.
  std::string begin{};
  /// Of Raft shards: nodes that receive the log and serve stale reads, but never vote. None of them
  /// is in `replicas`. A change raises `epoch`.
  std::vector<NodeId> non_voters{};
  /// Of a range shard that holds a table or partition with a placement of its own.
  keyspace::SharedPlacement placement{};
  ShardSplit split{};
  /// Of a leaderless shard that came from splits: the keyspace's initial shard with its keys.
  ShardId origin{};
  /// The nodes that an operator has chosen for the replicas, the preferred leader first
  /// (assignment.h).
  std::vector<NodeId> assigned{};
  /// Of a leaderless shard: nodes that lost their replicas while marked as dead, and have not yet
  /// handed over their writes. Of a Raft shard: the targets of abandoned moves, which may still
  /// vote. None of them is in `replicas`. A change raises `epoch`.
  std::vector<NodeId> replaced{};
  friend bool operator==(const Shard&, const Shard&) = default;
};

}  // namespace coterie::placement
