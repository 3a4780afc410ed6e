#pragma once

#include <set>
#include <utility>
#include <vector>

#include "resilience/backoff.h"
#include "service/saga/saga_coordinator.h"

namespace coterie::node {

/// One saga that this node works on: what is known of it, and the calls that it makes.
struct SagaCoordinator::Run {
  Run(runtime::World& world, SagaChanged begun)
      : now(std::move(begun)), changed(world.executor()) {}

  /// Somebody else has changed it.
  void Nudge() {
    nudged = true;
    changed.NotifyAll();
  }
  void End() {
    over = true;
    changed.NotifyAll();
  }

  SagaChanged now;
  std::vector<saga::Answer> answers{};  // not written down yet
  std::set<saga::Attempt> under_way{};
  bool nudged = false;
  bool over = false;
  runtime::Notification changed;  // and when it is over
  resilience::Backoff backoff{resilience::kPeerRetry};
  runtime::Scope calls;
};

}  // namespace coterie::node
