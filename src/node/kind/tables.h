#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "base/metrics.h"
#include "base/status.h"
#include "base/time.h"
#include "model/tables/requests.h"
#include "replication/leaderless/acknowledgements.h"
#include "runtime/task.h"

namespace coterie::node {

/// A consistency level: a request waits for each of these. It is never empty.
using Quorums = std::vector<leaderless::Quorum>;
inline Quorums AnyReplicas(std::uint32_t count) { return {{count}}; }

struct NotablePartition {
  Metric metric = Metric::kCqlHotPartition;  ///< or kCqlLargePartition
  double value = 0;
  ShardId shard;
  tables::TableId table = 0;
  std::int64_t token = 0;
};

struct TableWriteReply {
  bool loses_to_future = false;  ///< stored data with a timestamp in the future hides part of it
};

/// The replicas of wide-column shards on one reactor. Each coordinates requests to its shard, and
/// counts itself among the quorums.
///
/// Errors of both calls, all not applied: kNotReplica; kTooFewReplicas; kNotFound: the definition
/// of a table has changed.
class TableReplicas {
 public:
  virtual ~TableReplicas() = default;
  /// The busiest and the largest partitions that these replicas know of.
  virtual std::vector<NotablePartition> NotablePartitions() const = 0;
  /// Also, not applied: kOverloaded, kTooLarge, and those of quotas. Unknown: kTimedOut,
  /// kTooFewReplicas. The arguments outlive the task.
  virtual runtime::Task<Result<TableWriteReply>> Write(ShardId shard,
                                                       const tables::WriteRequest* request,
                                                       const Quorums* quorums,
                                                       Instant deadline) = 0;
  /// Returns at least what any of the replicas of the quorums had, and all of them then have what
  /// it returns. Also kTimedOut, kTooLarge. The arguments outlive the task.
  virtual runtime::Task<Result<tables::ReadReply>> Read(ShardId shard,
                                                        const tables::ReadRequest* request,
                                                        const Quorums* quorums,
                                                        Instant deadline) = 0;
};

/// The body of Method::kTables is the shard, one of these, the list of quorums, and the request.
enum class TableCall : std::uint8_t {
  kWrite = 1,        ///< a tables::WriteRequest; the reply is one varint of flags
  kRead = 2,         ///< a tables::ReadRequest; the reply is a tables::ReadReply
  kAwaitSchema = 3,  ///< a revision as a varint; the reply comes once the replica knows it
};

}  // namespace coterie::node
