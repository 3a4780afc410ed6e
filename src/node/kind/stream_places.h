#pragma once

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

namespace coterie::streams {
struct TransactionEnds;
}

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
  /// Error errors::kNoStream.
  virtual Result<Where> WhereIs(const StreamPartition& partition) const = 0;
  /// Of consumers, whichever node coordinates them. Errors: kNoLeader, kTimedOut.
  virtual runtime::Task<Result<std::vector<std::string>>> AllGroups(Instant deadline) = 0;

  /// As streams::Store::RecordEnds, of this node's replica; null: it has none.
  virtual std::shared_ptr<const streams::TransactionEnds> RecordEnds(ShardId shard) const = 0;
  /// By producer, a number (Streams::Decision). Its transactions up to that number include all that
  /// were decided before the call, and have ended in all their partitions. Errors: as AllGroups.
  using Decisions = std::map<std::int64_t, std::uint64_t>;
  virtual runtime::Task<Result<Decisions>> AwaitDecisions(Instant deadline) = 0;
};

/// Null: it has none.
inline StreamPlaces* StreamPlacesOf(Streams* streams) {
  return dynamic_cast<StreamPlaces*>(streams);
}

}  // namespace coterie::node
