#pragma once

#include <cstdint>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "model/tables/requests.h"
#include "runtime/task.h"

namespace coterie::node {

struct TableWriteReply {
  bool loses_to_future = false;  ///< stored data with a timestamp in the future hides part of it
};

/// The replicas of wide-column shards on one reactor. Each coordinates requests to its shard, and
/// waits for `replicas` of them, itself included.
///
/// Errors of both calls, all not applied: kNotReplica; kTooFewReplicas; kNotFound: the definition
/// of a table has changed.
class TableReplicas {
 public:
  virtual ~TableReplicas() = default;
  /// Also, not applied: kOverloaded, kTooLarge, and those of quotas. Unknown: kTimedOut,
  /// kTooFewReplicas. `request` outlives the task.
  virtual runtime::Task<Result<TableWriteReply>> Write(ShardId shard,
                                                       const tables::WriteRequest* request,
                                                       std::uint32_t replicas,
                                                       Instant deadline) = 0;
  /// Returns at least what any of that many replicas had, and all of them then have what it
  /// returns. Also kTimedOut, kTooLarge. `request` outlives the task.
  virtual runtime::Task<Result<tables::ReadReply>> Read(ShardId shard,
                                                        const tables::ReadRequest* request,
                                                        std::uint32_t replicas,
                                                        Instant deadline) = 0;
};

/// The body of Method::kTables is the shard, one of these and a count of replicas, as varints, and
/// then the request.
enum class TableCall : std::uint8_t {
  kWrite = 1,        ///< a tables::WriteRequest; the reply is one varint of flags
  kRead = 2,         ///< a tables::ReadRequest; the reply is a tables::ReadReply
  kAwaitSchema = 3,  ///< a revision as a varint; the reply comes once the replica knows it
};

}  // namespace coterie::node
