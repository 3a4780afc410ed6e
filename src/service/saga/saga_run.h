#pragma once

#include <set>
#include <string>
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

/// Keeps other tasks of this node from starting a saga until its owner is known.
class SagaCoordinator::Beginning {
 public:
  Beginning(SagaCoordinator& owner, const std::string& id)
      : owner_(owner), place_(owner.beginning_.insert(id)) {
    owner_.UpdateLoad();
  }
  Beginning(const Beginning&) = delete;
  ~Beginning() {
    owner_.beginning_.erase(place_);
    owner_.UpdateLoad();
  }

 private:
  SagaCoordinator& owner_;
  const std::multiset<std::string>::iterator place_;
};

}  // namespace coterie::node
