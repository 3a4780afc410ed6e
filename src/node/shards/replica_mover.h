#pragma once

#include <cstdint>

#include "node/control/control.h"
#include "node/shards/load_uplink.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// On the control leader: proposes the next steps of repairs, drains and balancing
/// (placement::NextSteps) whenever the map or the reported loads have changed.
class ReplicaMover {
 public:
  /// All outlive this.
  ReplicaMover(runtime::World& world, Control& control, LoadUplink& uplink)
      : world_(world), control_(control), uplink_(uplink) {}
  runtime::Task<void> Loop();

 private:
  /// What a round was planned from.
  struct Inputs {
    std::uint64_t map_version = 0;
    std::uint64_t major_revision = 0;
    bool complete = false;
    friend bool operator==(const Inputs&, const Inputs&) = default;
  };

  Inputs InputsOf(const LoadTable& table) const;
  bool IsDue();
  runtime::Task<Status> PlanRound();

  runtime::World& world_;
  Control& control_;
  LoadUplink& uplink_;
  Inputs planned_;
  std::uint64_t planned_revision_ = 0;
  Instant planned_at_{};
  Instant not_before_{};
};

}  // namespace coterie::node
