#pragma once

#include "base/metrics.h"

namespace coterie::node {

/// What the raft groups of one node count, all together.
struct RaftMetrics {
  explicit RaftMetrics(Metrics& metrics)
      : leaders(metrics.counter(Metric::kRaftLeaderChanges)),
        entries(metrics.counter(Metric::kRaftProposedEntries)),
        bytes(metrics.counter(Metric::kRaftProposedBytes)),
        read_rounds(metrics.counter(Metric::kRaftReadRounds)),
        snapshots_sent(metrics.counter(Metric::kSnapshotsSent)),
        snapshots_installed(metrics.counter(Metric::kSnapshotsInstalled)),
        proposal(metrics.histogram(Metric::kRaftProposalDuration)),
        apply(metrics.histogram(Metric::kRaftApplyDuration)) {}

  Counter& leaders;
  Counter& entries;
  Counter& bytes;
  Counter& read_rounds;
  Counter& snapshots_sent;
  Counter& snapshots_installed;
  Histogram& proposal;
  Histogram& apply;
};

}  // namespace coterie::node
