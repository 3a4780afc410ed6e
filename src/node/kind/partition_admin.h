#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "node/kind/streams.h"
#include "runtime/task.h"

namespace coterie::node {

/// What administration tools ask about a stream's partition: its producers and its leadership.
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
  /// Up to `count` producers, by id, beginning with `from`. Errors: errors::kNoStream, kNotLeader.
  virtual runtime::Task<Result<std::vector<ProducerState>>> ProducersOf(StreamPartition partition,
                                                                        std::int64_t from,
                                                                        std::size_t count,
                                                                        Instant deadline) = 0;

  /// The replica that leads when all nodes are up; 0: there is no such partition.
  virtual NodeId PreferredLeaderOf(const StreamPartition& partition) const = 0;
  /// Returns once the preferred replica leads the partition, and so all others of its shard.
  /// Errors: errors::kNoStream, kNoLeader, kTimedOut, kUnimplemented (before cluster version 10).
  virtual runtime::Task<Status> ElectPreferredLeader(StreamPartition partition,
                                                     Instant deadline) = 0;
};

}  // namespace coterie::node
