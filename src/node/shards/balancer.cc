#include "node/shards/balancer.h"

#include "node/host/move_rate.h"
#include "node/settings/live_settings.h"
#include "node/shards/load_reporter.h"
#include "node/shards/load_uplink.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_decider.h"
#include "node/shards/replica_mover.h"

namespace coterie::node {

namespace {
// Each round of planning checks the nodes too.
constexpr Duration kNodeProbeInterval = 1s;
constexpr Duration kNodeProbeIntervalLarge = 60s;
}  // namespace

struct Balancer::Parts {
  Parts(RaftGroups& groups, ShardLocator& locator, Control& the_control, std::uint16_t incarnation)
      : world(groups.host().world),
        control(the_control),
        uplink(world, groups.host().self, control, groups.host().transport),
        reporter(groups, locator, control, uplink, incarnation),
        mover(world, control, uplink),
        ranges(groups.host(), control, groups.control_state(), groups.borders(), uplink) {}

  /// A node that fails or returns changes the plans, though neither the map nor a report says so.
  runtime::Task<void> ProbeLoop() {
    for (;;) {
      co_await runtime::Sleep(world.executor(),
                              control.map()->large ? kNodeProbeIntervalLarge : kNodeProbeInterval);
      uplink.ProbeNodes();
    }
  }

  runtime::World& world;
  Control& control;
  LoadUplink uplink;
  LoadReporter reporter;
  ReplicaMover mover;
  RangeDecider ranges;
  runtime::Scope scope;
};

Balancer::Balancer(RaftGroups& groups, ShardLocator& locator, Control& control,
                   LiveSettings& settings, std::uint16_t incarnation)
    : parts_(std::make_unique<Parts>(groups, locator, control, incarnation)) {
  settings.Follow(
      [rate = groups.host().move_rate](const NodeConfig& config) { rate->Set(config.move_rate); });
}

Balancer::~Balancer() = default;

void Balancer::MeasureShardsWith(LoadReporter::Measure measure) {
  parts_->reporter.MeasureShardsWith(std::move(measure));
}

void Balancer::Start() {
  parts_->uplink.Start();
  parts_->reporter.Start();
  parts_->scope.Spawn(parts_->ProbeLoop());
  parts_->scope.Spawn(parts_->mover.Loop());
  parts_->scope.Spawn(parts_->ranges.Loop());
}

}  // namespace coterie::node
