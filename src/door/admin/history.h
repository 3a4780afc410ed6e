#pragma once

#include "door/admin/metric_history.h"
#include "node/kind/lanes.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::door::admin {

/// Reads the node's metrics into a MetricHistory.
class HistorySampler {
 public:
  /// Both outlive it. `lanes` null: the node has one reactor.
  HistorySampler(runtime::World& world, node::Lanes* lanes) : world_(world), lanes_(lanes) {}

  /// Samples at the end of every interval from now on.
  void Start() { scope_.Spawn(SampleRegularly()); }
  /// Does nothing within a second of the previous sample.
  runtime::Task<void> Sample();
  const MetricHistory& history() const { return history_; }

 private:
  runtime::Task<void> SampleRegularly();

  runtime::World& world_;
  node::Lanes* const lanes_;
  Instant sampled_ = world_.Now();
  MetricHistory history_;
  runtime::Scope scope_;  // last: its task uses the rest
};

}  // namespace coterie::door::admin
