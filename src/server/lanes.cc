#include "server/lanes.h"

#include <tuple>
#include <utility>

#include "node/host/disk_watch.h"
#include "node/host/transport.h"
#include "node/node.h"
#include "runtime/memory_budget.h"
#include "runtime/turns.h"
#include "security/credentials.h"
#include "security/handshake_pool.h"
#include "server/reactor_node.h"

namespace coterie::server {

using runtime::Ready;
using runtime::Task;

namespace {
constexpr Duration kSurroundingsInterval = 100ms;
// In a large cluster, the health of all nodes is too much to copy that often.
constexpr Duration kBusyHealthInterval = 500ms;
constexpr Duration kIdleHealthInterval = 60s;
// A route's rank still changes for a few seconds after the last request.
constexpr Duration kHealthSettlesWithin = 15s;
constexpr Duration kReportInterval = 1s;
/// Status and metrics must respond while a reactor is stuck; its last report is shown then.
constexpr Duration kReportTimeout = 250ms;
}  // namespace

Result<std::unique_ptr<OpenLanes>> OpenLanes::Make(const runtime::NewGround& grounds,
                                                   std::size_t reactors, std::size_t lanes) {
  std::unique_ptr<OpenLanes> made(new OpenLanes());
  for (std::size_t i = 0; i < lanes; ++i) {
    COT_ASSIGN(auto ground, grounds(i > 0 && i < reactors));
    made->lanes_.push_back(std::make_unique<runtime::Lane>(std::move(ground)));
    made->reactors_.push_back({.lane = made->lanes_.back().get(), .active = i < reactors});
  }
  made->nodes_.resize(lanes);
  made->bases_.resize(lanes);
  return made;
}

// The last first, and the first one's tasks at the end: the others may still ask for something.
void OpenLanes::End() {
  scope_.Cancel();
  if (balancer_) balancer_->Stop();
  for (auto lane = lanes_.rbegin(); lane != lanes_.rend(); ++lane) (*lane)->End();
}

Task<Status> OpenLanes::OpenNodes(node::Node* node, node::FailureDetector* detector) {
  node_ = node;
  detector_ = detector;
  reports_ = std::make_unique<node::LaneReports>(node->world());
  node::ShardLocator& locator = node->locator();
  locator.Join(reactors_, 0);
  node->transport().SetLocator(locator);
  first().locator = &locator;
  first().endpoint = &node->transport();
  first().control = &node->control();
  first().groups = &node->groups();
  first().ordered = &node->ordered();
  first().cell_lanes = this;
  const std::string dir = node->config().data_dir;
  COT_CO_ASSIGN(const bool stored, co_await node->world().disk().Exists(node::ShardTablePath(dir)));
  for (std::size_t i = 1; i < reactors_.size(); ++i) {
    ReactorNode::Seed seed{.reactors = &reactors_,
                           .index = i,
                           .config = node->config(),
                           .node_dir = dir,
                           .cluster_id = node->cluster_id(),
                           .engines = node->engines(),
                           .wal = node->wal_options(),
                           .log_memory = node->group_host().log_memory,
                           .move_rate = node->group_host().move_rate,
                           .clock = node->group_host().clock,
                           .request_memory = node->world().memory().pool(),
                           .cache_pool = node->world().caches().pool(),
                           .user_usages = user_usages_,
                           .control_data = node->groups().control_state().published(),
                           .table = locator.table(),
                           .table_stored = stored,
                           .map_may_be_old = node->lost_memory().lost(),
                           .surroundings = Surroundings(/*with_health=*/true),
                           .transport = &node->transport(),
                           .control = &node->control(),
                           .users = &node->users(),
                           .detector = detector,
                           .newest_map = [this] { return NewestMap(); }};
    seed.config.data_dir = node::DirOfLane(dir, i);
    seed.config.credentials = nullptr;  // they belong to the first reactor
    auto open = [seed = std::move(seed)](const node::Reactor&) mutable {
      return ReactorNode::Open(std::move(seed));
    };
    COT_CO_ASSIGN(nodes_[i],
                  co_await locator.Ask<ReactorNode*>(i, Instant::max(), std::move(open)));
    reactors_[i] = nodes_[i]->Describe(reactors_[i]);
    bases_[i] = nodes_[i]->base();
  }
  co_return Ok();
}

Task<Status> OpenLanes::OpenServices(node::CellLanes* cells, KindsOf kinds_of) {
  cells_ = cells;
  first().peers = &cells->peers();
  node::ShardLocator& locator = node_->locator();
  for (std::size_t i = 1; i < reactors_.size(); ++i) {
    const auto open_kinds = [kinds_of, base = bases_[i],
                             lane = &cells->of(i)](const node::Reactor& reactor) {
      return kinds_of(&reactor, base, lane);
    };
    COT_CO_ASSIGN(const node::Kinds kinds,
                  co_await locator.Ask<node::Kinds>(i, Instant::max(), open_kinds));
    const auto open = [there = nodes_[i], lane = &cells->of(i),
                       kinds](const node::Reactor& reactor) {
      there->OpenServices(*lane, kinds);
      return Ready<node::Reactor>(there->Describe(reactor));
    };
    const node::Reactor opened = *co_await locator.Ask<node::Reactor>(i, Instant::max(), open);
    // Field by field: that reactor already reads the others.
    reactors_[i].peers = opened.peers;
    reactors_[i].cell_lanes = opened.cell_lanes;
    reactors_[i].shards = opened.shards;
    reactors_[i].transactions = opened.transactions;
    reactors_[i].streams = opened.streams;
    reactors_[i].access = opened.access;
  }
  balancer_ = std::make_unique<node::ReactorBalancer>(
      node::ReactorBalancer::Host{.world = node_->world(),
                                  .self = node_->config().id,
                                  .data_dir = node_->config().data_dir,
                                  .state = node_->groups().control_state(),
                                  .locator = locator,
                                  .active = node::CountActive(reactors_),
                                  .on_map = std::bind_front(&node::CellLanes::Assign, cells)});
  node_->groups().PublishWith([this](std::shared_ptr<const node::ControlData> data) {
    return balancer_->Publish(std::move(data));
  });
  co_await Refresh();
  co_return Ok();
}

void OpenLanes::Start() {
  for (std::size_t i = 1; i < reactors_.size(); ++i) {
    lanes_[i]->Post([there = nodes_[i]] { there->Start(); });
  }
  if (const auto& credentials = node_->config().credentials) {
    std::vector<runtime::Lane*> others;
    for (std::size_t i = 1; i < node::CountActive(reactors_); ++i)
      others.push_back(lanes_[i].get());
    credentials->SetHandshakePool(std::make_shared<security::HandshakePool>(*lanes_[0], others));
  }
  balancer_->Start();
  scope_.Spawn(ShareSurroundings());
  scope_.Spawn(RefreshOften());
}

Task<Result<std::uint64_t>> OpenLanes::NewestMap() {
  co_await node_->lost_memory().NewestMap();
  co_return node_->control().map()->version;
}

node::Surroundings OpenLanes::Surroundings(bool with_health) const {
  runtime::World& world = node_->world();
  node::Surroundings around{
      .date = world.date(),
      .health = {},
      .costs = {},
      .has_health = with_health,
      .slow_threshold = world.slow().threshold(),
      .disk_full = {},
      .disk_nearly_full = world.conditions().Holds(ConditionKind::kDiskNearlyFull)};
  if (with_health) {
    around.health = detector_->view();
    for (const auto& [id, info] : node_->control().map()->nodes)
      around.costs[id] = detector_->Cost(id);
  }
  if (const Status room = node::CheckDiskSpace(world); !room)
    around.disk_full = room.error().message;
  return around;
}

Task<void> OpenLanes::ShareSurroundings() {
  for (Instant health_shared_at = node_->world().Now();;) {
    const Instant now = node_->world().Now();
    const bool busy = detector_->changed_at() > now - kHealthSettlesWithin;
    const bool with_health =
        !node_->control().map()->large ||
        now - health_shared_at >= (busy ? kBusyHealthInterval : kIdleHealthInterval);
    if (with_health) health_shared_at = now;
    const node::Surroundings around = Surroundings(with_health);
    for (std::size_t i = 1; i < reactors_.size(); ++i) {
      if (!lanes_[i]->full()) lanes_[i]->Post([there = nodes_[i], around] { there->Take(around); });
    }
    co_await runtime::Sleep(node_->world().executor(), kSurroundingsInterval);
  }
}

Task<void> OpenLanes::Refresh() {
  for (std::size_t i = 1; i < reactors_.size(); ++i) {
    auto report = co_await node_->locator().Ask<ReactorNode::Report>(
        i, node_->world().Now() + kReportTimeout, [there = nodes_[i]](const node::Reactor&) {
          return Ready<ReactorNode::Report>(there->MakeReport());
        });
    if (!report) continue;
    if (report->thread) reports_->Take(i, std::move(*report->thread));
    node_->groups().SetReport(i, std::move(report->groups));
  }
}

Task<void> OpenLanes::RefreshOften() {
  for (;;) {
    co_await runtime::Sleep(node_->world().executor(), kReportInterval);
    co_await Refresh();
  }
}

namespace {
Task<Status> HandOverGroups(node::RaftGroups* groups, Instant deadline) {
  co_await groups->HandOver(deadline);
  co_return Ok();
}
}  // namespace

Task<void> OpenLanes::HandOver(Instant deadline) {
  balancer_->Pause();
  for (std::size_t i = 1; i < reactors_.size(); ++i) {
    std::ignore = co_await node_->locator().Ask<void>(
        i, deadline,
        [deadline](const node::Reactor& there) { return HandOverGroups(there.groups, deadline); });
  }
}

Task<void> OpenLanes::CloseLogs(Instant deadline) {
  for (std::size_t i = 1; i < reactors_.size(); ++i) {
    const Status closed = co_await node_->locator().Ask<void>(
        i, deadline, [there = nodes_[i]](const node::Reactor&) { return there->CloseLog(); });
    if (!closed) node_->world().log().Warn("node", "reactor {}: {}", i, Describe(closed.error()));
  }
}

node::RaftReplica* OpenLanes::ReplicaOf(ShardId shard) const {
  node::ModelGroup* const group = reactors_[node_->locator().ReactorOf(shard)].groups->Find(shard);
  return group == nullptr ? nullptr : &group->group().replica();
}

std::vector<node::LaneLoad> OpenLanes::loads() const {
  const runtime::TurnStats& turns = runtime::Turns();
  std::vector<node::LaneLoad> loads;
  loads.push_back({.lane = 0,
                   .busy = turns.wall.sum(),
                   .longest = turns.longest,
                   .at = lanes_.front()->world().Now()});
  for (const auto& [lane, report] : reports_->all()) {
    loads.push_back({.lane = lane,
                     .busy = report.turns.wall.sum(),
                     .longest = report.turns.longest,
                     .at = report.at});
  }
  return loads;
}

}  // namespace coterie::server
