#pragma once

#include "runtime/executor.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Separates the pages that table scans read on one reactor. A scan reads many shards at once, and
/// without a pause every step of a short request would wait for a page of each.
class ScanPacer final : runtime::Timer {
 public:
  explicit ScanPacer(runtime::Executor& executor) : executor_(executor), resumed_(executor) {}

  bool paused() const { return iterations_left_ > 0; }
  runtime::Notification& resumed() { return resumed_; }

  /// After a page: pauses scans until the event loop has polled, and has run what arrived.
  void Pause() {
    iterations_left_ = 2;
    ArmForNextIteration();
  }

 private:
  void ArmForNextIteration() { executor_.Arm(*this, executor_.Now() + Duration(1)); }
  void Fire() override { --iterations_left_ > 0 ? ArmForNextIteration() : resumed_.NotifyAll(); }

  runtime::Executor& executor_;
  runtime::Notification resumed_;
  int iterations_left_ = 0;
};

}  // namespace coterie::node
