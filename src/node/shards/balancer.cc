#include "node/shards/balancer.h"

#include <vector>

#include "coterie/control.pb.h"
#include "node/host/move_rate.h"
#include "node/settings/live_settings.h"
#include "node/shards/load_reporter.h"
#include "node/shards/load_uplink.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_decider.h"
#include "node/shards/replica_mover.h"
#include "placement/dead_nodes.h"

namespace coterie::node {

namespace {
// Each round of planning checks the nodes too.
constexpr Duration kNodeProbeInterval = 1s;
constexpr Duration kNodeProbeIntervalLarge = 60s;
constexpr Duration kMarkDeadTimeout = 5s;
}  // namespace

struct Balancer::Parts {
  Parts(RaftGroups& groups, ShardLocator& locator, Control& the_control, std::uint16_t incarnation)
      : world(groups.host().world),
        control(the_control),
        self(groups.host().self),
        peers(groups.host().transport),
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
      co_await MarkDeadNodes();
    }
  }

  runtime::Task<void> MarkDeadNodes() {
    if (*repair_delay == Duration::zero() || uplink.table() == nullptr) co_return outages.Reset();
    const placement::ClusterMapPtr map = control.map();
    const auto reachable = [this](NodeId node) { return node == self || peers.connected(node); };
    const std::vector<NodeId> overdue = outages.Probe(*map, reachable, world.Now(), *repair_delay);
    for (const NodeId node : overdue) {
      control::Command command;
      command.set_mark_node_dead(node.value);
      const Status marked = co_await control.ProposeCommand(command.SerializeAsString(),
                                                            world.Now() + kMarkDeadTimeout);
      if (!marked) co_return;  // the next probe retries
      world.log().Warn("control", "{} has been unreachable for {} s, and is marked as dead",
                       map->NameOf(node), *repair_delay / 1s);
    }
  }

  runtime::World& world;
  Control& control;
  const NodeId self;
  Peers& peers;
  // The settings may outlive this.
  const std::shared_ptr<Duration> repair_delay = std::make_shared<Duration>();
  placement::OutageTimer outages;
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
  settings.Follow([delay = parts_->repair_delay](const NodeConfig& config) {
    *delay = config.replica_repair_delay;
  });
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
