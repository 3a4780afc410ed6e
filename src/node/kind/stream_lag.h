#pragma once

#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "node/kind/streams.h"
#include "runtime/task.h"

namespace coterie::node {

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

}  // namespace coterie::node
