#include "server/reactor_node.h"

#include <string>
#include <utility>

#include "model/kv/key_cache.h"
#include "node/access/access_control.h"
#include "node/access/oidc_logins.h"
#include "node/control/codec.h"
#include "node/host/memory.h"
#include "node/host/reactor_transport.h"
#include "node/route/shard_client.h"
#include "node/settings/range_settings.h"
#include "node/shards/group_caches.h"
#include "runtime/memory_budget.h"
#include "service/streams/stream_keyspaces.h"
#include "storage/durable_dir.h"

namespace coterie::server {

using runtime::Task;

namespace {
constexpr Duration kReactorFollowInterval = 1s;
}  // namespace

struct ReactorNode::Parts {
  static constexpr const char* kOpening = "reactor";

  explicit Parts(Seed the_seed)
      : seed(std::move(the_seed)),
        lane(*(*seed.reactors)[seed.index].lane),
        first(*seed.reactors->front().lane),
        world(lane.world()),
        state(world.executor(), seed.config.version),
        control(lane, first, state, *seed.control, *seed.users),
        detector(first, *seed.detector),
        locator(world.executor()),
        transport(world, seed.config.id, *seed.transport) {}

  bool has_own_world() const { return &world != &first.world(); }
  Task<Status> CheckDirectory();
  Task<Status> OpenLog();
  Task<void> AwaitNewestMap();
  Task<void> FollowMap();
  void ForwardAuditAndSlowLog();

  Seed seed;
  runtime::Lane& lane;
  runtime::Lane& first;
  runtime::World& world;
  node::ControlState state;
  node::LaneControl control;
  node::LaneDetector detector;
  node::ShardLocator locator;
  std::unique_ptr<storage::Wal> wal;
  std::unique_ptr<node::LostMemory> lost;
  node::ReactorTransport transport;
  std::unique_ptr<node::GroupHost> host;
  std::unique_ptr<node::GroupCaches> caches;
  std::unique_ptr<node::RaftGroups> groups;

  /// The lane keeps these apart, because they must go before the leaderless replicas that they use.
  struct Services {
    node::Kinds kinds;
    node::LaneCells* cells = nullptr;
    std::unique_ptr<node::Directory> directory;
    std::unique_ptr<node::ShardClient> shards;
    std::unique_ptr<node::Transactions> transactions;
    std::unique_ptr<node::StreamKeyspaces> streams;
    std::unique_ptr<node::AccessControl> access;
  };
  Services* services = nullptr;
};

ReactorNode::ReactorNode(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
ReactorNode::~ReactorNode() = default;

// Either mismatch would have replicas begin empty, and forget what they have acknowledged.
Task<Status> ReactorNode::Parts::CheckDirectory() {
  const std::string& dir = seed.config.data_dir;
  COT_CO_ASSIGN(const bool exists, co_await world.disk().Exists(dir));
  if (!exists && seed.index < seed.table->ReactorsNeeded()) {
    co_return Fail(ErrorCode::kCorruptState, dir + " is missing, but the shard table uses it");
  }
  COT_CO_ASSIGN(const bool has_groups, co_await node::RaftGroups::HasStates(&world.disk(), dir));
  if (has_groups && !seed.table_stored) {
    co_return Fail(ErrorCode::kCorruptState, dir + " has shards, but the shard table is missing");
  }
  co_return co_await storage::MakeDirDurable(world.disk(), dir);
}

Task<Status> ReactorNode::Parts::OpenLog() {
  const std::string& dir = seed.config.data_dir;
  COT_CO_ASSIGN(seed.wal.used_before, co_await world.disk().Exists(dir + "/cells"));
  COT_CO_ASSIGN(wal, co_await storage::Wal::Open(world, dir + "/wal", seed.wal));
  // That directory is made next: from then on a log without a frame must have an end mark.
  if (!seed.wal.used_before) COT_CO_TRY(co_await wal->MarkEnd());
  lost = std::make_unique<node::LostMemory>(world, *wal);
  lost->SetMapBarrier([this] { return AwaitNewestMap(); });
  // The loss must not be forgotten before every protocol has been opened and has seen it.
  if (lost->lost()) lost->Begin(kOpening);
  co_return Ok();
}

Task<void> ReactorNode::Parts::AwaitNewestMap() {
  const auto version =
      co_await runtime::Ask<std::uint64_t>(&lane, &first, Instant::max(), seed.newest_map);
  while (state.map()->version < *version) co_await state.changed().Wait();
}

Task<Result<ReactorNode*>> ReactorNode::Open(Seed seed) {
  const std::shared_ptr<ReactorNode> made(
      new ReactorNode(std::make_unique<Parts>(std::move(seed))));
  Parts& parts = *made->parts_;
  parts.world.memory().Join(parts.seed.request_memory);
  parts.world.caches().Join(parts.seed.cache_pool);
  if (parts.has_own_world()) parts.world.ShareTracerOf(parts.first.world());
  parts.state.PublishShared(std::move(parts.seed.control_data));
  parts.locator.Join(*parts.seed.reactors, parts.seed.index);
  parts.locator.SetTable(parts.seed.table);
  parts.transport.SetLocator(parts.locator);
  COT_CO_TRY(co_await parts.CheckDirectory());
  COT_CO_TRY(co_await parts.OpenLog());
  made->Take(std::move(parts.seed.surroundings));
  const node::NodeConfig& config = parts.seed.config;
  const std::size_t key_cache_bytes =
      node::SharesOfMemory(config.memory).first_capacity / parts.seed.reactors->size();
  parts.host = std::make_unique<node::GroupHost>(
      node::GroupHost{parts.world, config, config.id, *parts.wal, parts.transport, parts.lost.get(),
                      parts.seed.log_memory, std::make_shared<kv::KeyCacheMemory>(key_cache_bytes),
                      parts.seed.move_rate, parts.seed.clock});
  parts.caches = std::make_unique<node::GroupCaches>(*parts.host, /*first_reactor=*/false);
  parts.groups = std::make_unique<node::RaftGroups>(
      *parts.host, parts.state, parts.locator, parts.seed.engines, parts.seed.cluster_id,
      std::vector<NodeId>(), parts.wal->TakeRecovered(), node::KvGroup::Machines());
  parts.groups->SetNodeDirectory(parts.seed.node_dir);
  COT_CO_TRY(co_await parts.groups->Open(parts.seed.map_may_be_old));
  parts.lane.Keep(made);
  co_return made.get();
}

node::LaneBase ReactorNode::base() {
  return {.control = &parts_->control,
          .detector = &parts_->detector,
          .wal = parts_->wal.get(),
          .lost = parts_->lost.get(),
          .take_journal =
              [groups = parts_->groups.get()] {
                return groups->TakeJournal(node::Journal::kLeaderless);
              },
          .policy = [&state = parts_->state] { return state.policy(); }};
}

void ReactorNode::OpenServices(node::LaneCells& cells, node::Kinds kinds) {
  Parts& parts = *parts_;
  const NodeId self = parts.seed.config.id;
  const auto services = std::make_shared<Parts::Services>();
  services->kinds = std::move(kinds);
  services->cells = &cells;
  services->directory = std::make_unique<node::Directory>(self, parts.control, services->kinds,
                                                          &parts.detector, nullptr, &parts.locator);
  services->shards = std::make_unique<node::ShardClient>(parts.world, *services->directory,
                                                         &cells.peers(), &parts.detector);
  services->transactions = std::make_unique<node::Transactions>(node::Transactions::Host{
      .world = parts.world,
      .self = self,
      .control = parts.control,
      .transport = parts.transport,
      .shards = *services->shards,
      .clock = *parts.seed.clock,
      .is_strict = [&state = parts.state](const std::string& keyspace) {
        return node::RangeSettingsOf(*state.published()->policy, keyspace).strict;
      }});
  services->kinds.Add(*services->transactions);
  services->streams = std::make_unique<node::StreamKeyspaces>(node::StreamKeyspaces::Host{
      .world = parts.world,
      .self = self,
      .control = parts.control,
      .shards = *services->shards,
      .replica = [&groups = *parts.groups](ShardId shard) { return groups.stream(shard); }});
  services->access = std::make_unique<node::AccessControl>(parts.world, parts.control, "");
  services->access->oidc().SetPolicySource([&state = parts.state] { return state.policy(); });
  services->access->ShareUsages(parts.seed.user_usages);
  parts.services = services.get();
  parts.lane.Keep(services);
  parts.ForwardAuditAndSlowLog();
}

void ReactorNode::Parts::ForwardAuditAndSlowLog() {
  const node::Reactor* const home = &seed.reactors->front();
  services->access->audit().ForwardTo([home](const security::AuditEntry& entry) {
    home->lane->Post([home, door = std::string(entry.door), client = std::string(entry.client),
                      user = std::string(entry.user), action = std::string(entry.action),
                      object = std::string(entry.object), outcome = std::string(entry.outcome),
                      refused = entry.refused] {
      home->access->audit().Note({door, client, user, action, object, outcome, refused});
    });
  });
  if (!has_own_world()) return;
  world.slow().ForwardTo([home](runtime::SlowOperation slow) {
    home->lane->Post([home, slow = std::move(slow)]() mutable {
      home->lane->world().slow().Note(std::move(slow));
    });
  });
}

node::Reactor ReactorNode::Describe(node::Reactor reactor) {
  Parts& parts = *parts_;
  reactor.locator = &parts.locator;
  reactor.endpoint = &parts.transport;
  reactor.control = &parts.control;
  reactor.groups = parts.groups.get();
  reactor.ordered = parts.groups.get();
  if (parts.services == nullptr) return reactor;
  reactor.peers = &parts.services->cells->peers();
  reactor.cell_lanes = parts.services->cells;
  reactor.shards = parts.services->shards.get();
  reactor.transactions = parts.services->transactions.get();
  reactor.streams = parts.services->streams.get();
  reactor.access = parts.services->access.get();
  return reactor;
}

void ReactorNode::Start() {
  Parts& parts = *parts_;
  // Kept last, so it goes first: the transport's tasks run handlers of all other parts.
  parts.lane.Keep({&parts.transport, [](node::ReactorTransport* transport) { transport->Stop(); }});
  parts.groups->borders().SetShardClient(*parts.services->shards);
  parts.groups->Start();
  parts.lost->Recovered(Parts::kOpening);
  parts.services->access->Start();
  parts.services->streams->Start();
  parts.lane.scope().Spawn(parts.FollowMap());
}

Task<void> ReactorNode::Parts::FollowMap() {
  for (;;) {
    groups->SampleLogs();
    const placement::ClusterMapPtr map = state.map();
    const Status followed = co_await groups->Follow();
    if (!followed) co_return world.Crash(coterie::Describe(followed.error()));
    co_await groups->ReportMoves(&control);
    if (map != state.map()) continue;
    const bool changed = co_await state.changed().WaitUntil(world.Now() + kReactorFollowInterval);
    if (!changed) groups->TakeOverFromRemoved();
  }
}

void ReactorNode::Take(node::Surroundings surroundings) {
  Parts& parts = *parts_;
  if (surroundings.has_health) {
    parts.detector.Take(std::move(surroundings.health), std::move(surroundings.costs));
  }
  parts.wal->NoteDisk(!surroundings.disk_full.empty());
  if (!parts.has_own_world()) return;
  parts.world.date() = std::move(surroundings.date);
  parts.world.slow().SetThreshold(surroundings.slow_threshold);
  const std::string& dir = parts.seed.config.data_dir;
  if (surroundings.disk_nearly_full) {
    parts.world.Raise(ConditionKind::kDiskNearlyFull, dir, "little space is free");
  } else {
    parts.world.Clear(ConditionKind::kDiskNearlyFull, dir);
  }
  if (surroundings.disk_full.empty()) {
    parts.world.Clear(ConditionKind::kDiskFull, dir);
  } else {
    parts.world.Raise(ConditionKind::kDiskFull, dir, std::move(surroundings.disk_full));
  }
}

ReactorNode::Report ReactorNode::MakeReport() {
  Report report{.thread = std::nullopt, .groups = parts_->groups->MakeReport()};
  if (parts_->has_own_world()) report.thread = node::ReportOf(parts_->world);
  return report;
}

Task<Status> ReactorNode::CloseLog() {
  co_await parts_->wal->Flush();
  co_return co_await parts_->wal->MarkEnd();
}

}  // namespace coterie::server
