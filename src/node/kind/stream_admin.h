#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "node/kind/streams.h"
#include "runtime/task.h"

namespace coterie::node {

/// What backups ask of streams beside what doors do.
class StreamPlaces {
 public:
  virtual ~StreamPlaces() = default;

  /// Those of one keyspace, by name.
  virtual std::vector<StreamInfo> In(std::string_view keyspace) const = 0;
  struct Where {
    ShardId shard;
    std::string name;  ///< a streams::layout::PartitionName
  };
  /// Error ErrorCode::kNoStream.
  virtual Result<Where> WhereIs(const StreamPartition& partition) const = 0;
  /// Of consumers, whichever node coordinates them. Errors: kNoLeader, kTimedOut.
  virtual runtime::Task<Result<std::vector<std::string>>> AllGroups(Instant deadline) = 0;

  /// By producer, a number (Streams::Decision). Its transactions up to that number include all that
  /// were decided before the call, and have ended in all their partitions. Errors: as AllGroups.
  using Decisions = std::map<std::int64_t, std::uint64_t>;
  virtual runtime::Task<Result<Decisions>> AwaitDecisions(Instant deadline) = 0;

  /// The streams and groups of a staged keyspace (keyspace/staging.h), which lists them itself.
  virtual std::shared_ptr<Streams> OpenStaged(const std::string& keyspace) = 0;
  /// Copies such a keyspace's offsets to the cluster's groups, where nothing reads them yet.
  virtual runtime::Task<Status> PublishPositions(std::string keyspace, Instant deadline) = 0;
  /// Lists its streams in the cluster's catalog, once it has replaced its target. It can be
  /// repeated. Error kStreamExists: another keyspace has a stream of such a name.
  virtual runtime::Task<Status> PublishStreams(std::string keyspace, Instant deadline) = 0;
  /// Streams::CatchUp for all reactors of this node.
  virtual runtime::Task<Status> CatchUpReactors(Instant deadline) = 0;
};

/// Which replicas of partitions are behind their leaders, as any node sees it.
class StreamLag {
 public:
  virtual ~StreamLag() = default;

  /// Asks the leaders whose last report is over a second old. Returns when all have responded, or
  /// at `until`; later responses still count.
  virtual runtime::Task<void> RefreshLag(Instant until) = 0;
  /// By the leader's last report (StreamReplica::Lagging); empty if there was none.
  virtual std::vector<NodeId> LaggingOf(const StreamPartition& partition) const = 0;
};

/// What administration tools ask about a stream's partition: its producers, leader and replicas.
class PartitionAdmin {
 public:
  virtual ~PartitionAdmin() = default;

  struct ProducerState {
    std::int64_t id = -1;
    std::int32_t epoch = -1;
    std::int32_t last_sequence = -1;      ///< -1: it has written nothing in this epoch
    std::int64_t last_ms = -1;            ///< when its last batch or marker was appended
    std::int64_t transaction_start = -1;  ///< the offset; -1: no transaction is open
  };
  /// Up to `count` producers, by id, beginning with `from`. Errors: ErrorCode::kNoStream,
  /// kNotLeader.
  virtual runtime::Task<Result<std::vector<ProducerState>>> ProducersOf(StreamPartition partition,
                                                                        std::int64_t from,
                                                                        std::size_t count,
                                                                        Instant deadline) = 0;

  /// The replica that leads when all nodes are up; 0: there is no such partition.
  virtual NodeId PreferredLeaderOf(const StreamPartition& partition) const = 0;
  /// Returns once the preferred replica leads the partition, and so all others of its shard.
  /// Errors: ErrorCode::kNoStream, kNoLeader, kTimedOut.
  virtual runtime::Task<Status> ElectPreferredLeader(StreamPartition partition,
                                                     Instant deadline) = 0;

  /// The replicas of a partition's shard, and their moves, whether an operator or the planner has
  /// started them.
  struct Assignment {
    ShardId shard;
    std::vector<NodeId> target{};  ///< the replicas once the moves are over
    std::vector<NodeId> adding{};
    std::vector<NodeId> removing{};
    std::vector<NodeId> active{};
    bool manual = false;  ///< an operator has chosen the target

    bool moving() const { return !adding.empty() || !removing.empty(); }
  };
  /// Error ErrorCode::kNoStream.
  virtual Result<Assignment> AssignmentOf(const StreamPartition& partition) const = 0;
  /// Returns once the assignment is recorded. Without nodes, the planner chooses again.
  /// Errors: kInvalidArgument, kNoLeader, kTimedOut.
  virtual runtime::Task<Status> Assign(ShardId shard, std::vector<NodeId> nodes,
                                       Instant deadline) = 0;

  /// Removes a group's positions in streams that were removed, and returns their number.
  virtual runtime::Task<Result<std::size_t>> PurgePositions(std::string group,
                                                            Instant deadline) = 0;
  /// For a group that has no members in that `version` of its row. Removes each position once both
  /// its commit and the first such call are older than `retention`, and the row with the last one.
  virtual runtime::Task<Status> ExpirePositions(std::string group, std::uint64_t version,
                                                Duration retention, Instant deadline) = 0;
  /// Forgets a name of Streams::NewProducer, unless it has been given out again since `last`.
  virtual runtime::Task<Status> ForgetProducerName(std::string name, Streams::Producer last,
                                                   Instant deadline) = 0;
};

}  // namespace coterie::node
