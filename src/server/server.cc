#include "server/server.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/release.h"
#include "door/admin/admin_door.h"
#include "door/queues/sns_publisher.h"
#include "net/outgoing.h"
#include "node/access/access_control.h"
#include "node/access/oidc_logins.h"
#include "node/control/operator_control.h"
#include "node/host/descriptors.h"
#include "node/host/gossip.h"
#include "node/host/identity.h"
#include "node/host/reactor_count.h"
#include "node/host/transport.h"
#include "node/route/shard_client.h"
#include "node/settings/live_settings.h"
#include "runtime/memory_budget.h"
#include "runtime/scope.h"
#include "security/credentials.h"
#include "server/doors.h"
#include "server/encryption_setup.h"
#include "server/kinds.h"
#include "server/lanes.h"
#include "server/map_metrics.h"
#include "server/migration_table.h"
#include "server/old_format.h"
#include "server/reactor_services.h"
#include "server/trace_exporter.h"
#include "service/backup/scheduler.h"
#include "service/commit/commits.h"
#include "service/events/event_keyspaces.h"
#include "service/feeds/keyspace_feeds.h"
#include "service/files/file_storage.h"
#include "service/mesh/control_plane.h"
#include "service/relay/relay_client.h"
#include "service/relay/relays.h"
#include "service/saga/sagas.h"
#include "service/streams/stream_keyspaces.h"
#include "service/tables/batch_log.h"
#include "sql/serve/server.h"
#include "sql/views/workers.h"
#include "storage/chunks/directories.h"

namespace coterie::server {

using runtime::Task;

namespace {
constexpr Duration kFirstAnswer = 1s;
constexpr Duration kFirstAnswerLook = 5ms;
// A collector that does not respond delays a stop by this much.
constexpr Duration kLastExport = 1s;
// What more keyspaces than there are descriptors for are told of.
constexpr std::string_view kKeyspaces = "keyspaces";
}  // namespace

struct Server::Parts {
  ~Parts() {
    if (credentials) credentials->OnRefused(nullptr);
    if (node) node->transport().Stop();  // its tasks run handlers of the members below
    if (lanes) lanes->End();             // what is there asks these members, too
    if (relays) relays->Stop();          // they run commands of the Redis front end
  }

  Task<Status> LoadCredentials(runtime::World* world, node::NodeConfig* config);
  Task<Status> MakeLanes(runtime::NewGround grounds);
  Task<Status> OpenNode(runtime::World* world, node::NodeConfig config,
                        storage::EngineFactory engines);
  Task<Status> OpenStorage(runtime::World* world, node::NodeConfig config,
                           storage::EngineFactory engines);
  void MakeSagasAndViews();
  void MakeDoors();
  sql::Server& SqlServer();
  /// What nobody has to ask for.
  void BeginWork();
  Task<void> FollowMap();
  void ShareDescriptors(const placement::ClusterMap& map);
  void FollowSettings();
  void JudgeUsers();
  void NoteStrangers();
  void LimitAnonymousClients();
  void ServeClients();

  std::shared_ptr<security::Credentials> credentials;
  std::unique_ptr<TraceExporter> traces;
  std::unique_ptr<OpenLanes> lanes;  // null: there is one
  std::unique_ptr<node::Node> node;
  std::unique_ptr<encryption::NodeEncryption> at_rest;  // null: the node has no key
  std::unique_ptr<node::Gossip> gossip;
  std::unique_ptr<OpenKinds> kinds;
  std::unique_ptr<node::AccessControl> access;
  std::unique_ptr<node::Commits> commits;
  std::unique_ptr<node::StreamKeyspaces> streams;
  std::unique_ptr<node::EventKeyspaces> events;
  std::unique_ptr<net::Outgoing> outgoing;
  std::unique_ptr<node::Sagas> sagas;
  std::unique_ptr<node::BatchReplayer> batch_replayer;
  std::unique_ptr<node::KeyspaceFeeds> feeds;
  std::unique_ptr<node::Relays> relays;
  std::shared_ptr<node::RelayClient> outbox_relay;
  std::unique_ptr<sql::ViewWorkers> views;
  FirstReactorServices first{};
  std::vector<std::string> former_chunk_directories;
  std::unique_ptr<files::FileStorage> files;
  std::unique_ptr<mesh::ControlPlane> mesh;

  std::unique_ptr<node::BackupScheduler> backup_scheduler;
  std::unique_ptr<door::Host> offered;  // what the doors stand on
  Doors doors;
  std::unique_ptr<sql::Server> unlistening_sql;  // see SqlServer
  std::unique_ptr<node::Migrations> migrations;  // its sessions use a front end's server
  runtime::Scope scope;
};

namespace {
OtlpResource TraceResourceOf(const node::NodeConfig& config) {
  OtlpResource resource = {{"service.name", "coterie"},
                           {"service.namespace", config.cluster},
                           {"service.instance.id", config.name},
                           {"service.version", std::string(kReleaseVersion)},
                           {"coterie.node", static_cast<std::int64_t>(config.id.value)}};
  if (!config.data_center.empty()) resource.emplace_back("coterie.data_center", config.data_center);
  return resource;
}

/// A node that was removed while it was down learns that from whoever answers first, and must not
/// acknowledge anything before. Where nobody answers it goes on.
Task<void> HearSomebody(node::Node* node) {
  runtime::World& world = node->world();
  const Instant patience = world.Now() + kFirstAnswer;
  while (!node->end() && world.Now() < patience) {
    const std::vector<node::PeerStatus> peers = node->transport().ActivePeers();
    const bool heard = std::ranges::any_of(
        peers, [](const auto& peer) { return peer.silent_for != Duration::max(); });
    if (heard || peers.empty()) co_return;
    co_await runtime::Sleep(world.executor(), kFirstAnswerLook);
  }
}
}  // namespace

/// What is shown and believed at every connection, and the warning if strangers are served.
Task<Status> Server::Parts::LoadCredentials(runtime::World* world, node::NodeConfig* config) {
  std::string open;
  for (const auto& [door, address] : config->listen) {
    if (!config->security.AnswersStrangers(address.host, /*nodes=*/false)) continue;
    open += fmt::format("{} {}, ", door, ToText(address));
  }
  if (config->security.AnswersStrangers(config->peer_listen.host, /*nodes=*/true)) {
    open += fmt::format("peers {}, ", ToText(config->peer_listen));
  }
  if (!open.empty() && config->security.insecure) {
    open.resize(open.size() - 2);
    world->Raise(ConditionKind::kInsecure, {}, fmt::format("Open: {}.", open));
  }
  if (config->security.certs.empty()) co_return Ok();
  COT_CO_ASSIGN(credentials, co_await security::Credentials::Load(world, config->security,
                                                                  security::Role::kNode));
  config->credentials = credentials;
  scope.Spawn(credentials->Follow());
  co_return Ok();
}

/// A node with one reactor, which never had more, has no lanes to speak of.
Task<Status> Server::Parts::MakeLanes(runtime::NewGround grounds) {
  runtime::World* const world = &node->world();
  const std::size_t reactors = std::max(node->config().reactors, 1u);
  const std::size_t needed = std::max(reactors, node->locator().table()->ReactorsNeeded());
  COT_CO_ASSIGN(const std::size_t count,
                co_await node::CountLanes(world, node->config().data_dir, needed));
  if (count == 1) co_return Ok();
  if (!grounds) grounds = [world](bool) { return runtime::GroundHere(*world); };
  if (at_rest) grounds = WithEncryption(std::move(grounds), *at_rest);
  COT_CO_ASSIGN(lanes, OpenLanes::Make(grounds, reactors, count));
  co_return Ok();
}

Task<Status> Server::Parts::OpenNode(runtime::World* world, node::NodeConfig config,
                                     storage::EngineFactory engines) {
  if (config.join.empty() && !config.chunk_dirs.empty()) {
    COT_CO_ASSIGN(const auto identity,
                  co_await node::ReadIdentity(world->disk(), config.data_dir, config.cluster,
                                              config.id, config.name));
    const auto directories = chunks::ConfiguredDirectories(config.data_dir, config.chunk_dirs);
    if (!identity) COT_CO_TRY(co_await chunks::CheckNoFragments(&world->disk(), directories));
  }
  COT_CO_ASSIGN(node, co_await node::Node::Open(*world, config, std::move(engines)));
  if (node->has_old_format()) {
    doors = Doors();  // clients are refused at once, and can turn to another node
    co_return std::unexpected(co_await RaiseOldFormat(node.get()));
  }
  const chunks::Owner owner{node->cluster_id(), node->config().id};
  COT_CO_ASSIGN(former_chunk_directories, co_await chunks::ClaimDirectories(
                                              world, config.data_dir, config.chunk_dirs, owner));
  co_return Ok();
}

/// Opens the node with its encryption at rest.
Task<Status> Server::Parts::OpenStorage(runtime::World* world, node::NodeConfig config,
                                        storage::EngineFactory engines) {
  COT_CO_ASSIGN(at_rest, co_await OpenEncryption(world, &config));
  const Status opened = co_await OpenNode(world, config, std::move(engines));
  if (!opened && !at_rest && !node) {
    co_return std::unexpected(
        co_await encryption::BlameMissingKey(&world->disk(), config.data_dir, opened.error()));
  }
  if (!opened || !at_rest) co_return opened;
  co_return co_await StartEncryption(at_rest.get(), node.get(), former_chunk_directories);
}

Task<Result<std::unique_ptr<Server>>> Server::Start(runtime::World& world, node::NodeConfig config,
                                                    storage::EngineFactory engines,
                                                    runtime::NewGround grounds) {
  auto parts = std::make_unique<Parts>();
  const node::DescriptorShares shares = node::SharesOf(world.DescriptorsMax());
  const std::size_t engines_max = node::kNodeEngines + node::EnginesOfReactors(config.reactors);
  COT_CO_TRY(node::RoomForClients(shares, engines_max, config.members.size()));
  COT_CO_TRY(co_await parts->LoadCredentials(&world, &config));
  world.memory().pool()->SetLimit(node::RequestMemoryOf(config));
  parts->traces = std::make_unique<TraceExporter>(world, parts->credentials.get());
  COT_CO_TRY(co_await parts->traces->Configure(&config));
  COT_CO_TRY(parts->doors.Listen(world, config));
  COT_CO_TRY(co_await parts->OpenStorage(&world, config, std::move(engines)));
  node::Node* const node = parts->node.get();
  parts->gossip = std::make_unique<node::Gossip>(world, node->transport(), node->config().id);
  parts->gossip->Start();
  COT_CO_TRY(co_await parts->MakeLanes(std::move(grounds)));
  OpenLanes* const lanes = parts->lanes.get();
  COT_CO_ASSIGN(parts->kinds, co_await OpenKinds::Open(node, parts->gossip.get(), lanes));
  node::ShardClient& shards = parts->kinds->shards();
  const node::Directory& directory = shards.directory();
  parts->FollowSettings();
  parts->access =
      std::make_unique<node::AccessControl>(world, node->users(), node->config().data_dir);
  parts->access->oidc().SetPolicySource([node] { return node->operators().policy(); });
  if (lanes != nullptr) parts->access->ShareUsages(lanes->user_usages());
  parts->commits =
      std::make_unique<node::Commits>(node::Commits::Host{.world = world,
                                                          .directory = directory,
                                                          .detector = *parts->gossip,
                                                          .credentials = parts->credentials.get()});
  parts->streams = std::make_unique<node::StreamKeyspaces>(
      node::StreamKeyspaces::Host{.world = world,
                                  .self = node->config().id,
                                  .control = node->control(),
                                  .shards = shards,
                                  .replica = [node](ShardId shard) { return node->stream(shard); },
                                  .peers = &node->transport()});
  parts->events = std::make_unique<node::EventKeyspaces>(
      node::EventKeyspaces::Host{.world = world, .control = node->control(), .shards = shards});
  parts->outgoing = std::make_unique<net::Outgoing>(world, parts->credentials.get());
  parts->feeds = std::make_unique<node::KeyspaceFeeds>(world, shards, node->transport());
  SetFeedFormats(*parts->feeds, world, directory);
  parts->MakeSagasAndViews();
  parts->NoteStrangers();
  parts->MakeDoors();
  parts->node->Serve();
  if (lanes != nullptr) lanes->Start();
  parts->BeginWork();
  co_await HearSomebody(parts->node.get());
  co_await parts->node->AwaitStateOfJoin();
  co_await parts->streams->AwaitList(world.Now() + kFirstAnswer);
  if (!parts->node->end()) parts->ServeClients();
  co_return std::unique_ptr<Server>(new Server(std::move(parts)));
}

void Server::Parts::MakeSagasAndViews() {
  const node::Directory& directory = kinds->shards().directory();
  relays = std::make_unique<node::Relays>(
      relay::Host{.world = &node->world(),
                  .directory = &directory,
                  .streams = streams.get(),
                  .queues = streams.get(),
                  .events = events.get(),
                  .key_commands = [this] { return door::KeyCommandsOf(doors.all()); },
                  .cluster_id = node->cluster_id()},
      kinds->shards(), node->transport());
  outbox_relay = node::NewRelayClient(node->world(), relays.get(), directory);
  first.relays = relays.get();
  const node::ViewHost host{&node->world(), &directory,    feeds.get(),       events.get(),
                            streams.get(),  streams.get(), outbox_relay.get()};
  first.views = {host, &node->control(), &node->operators()};
  first.outgoing = outgoing.get();
  if (lanes) first.sagas = node::PerReactor<node::Sagas>(lanes->reactors());
  sagas = std::make_unique<node::Sagas>(node::Sagas::Host{.world = node->world(),
                                                          .directory = directory,
                                                          .control = node->control(),
                                                          .detector = *gossip,
                                                          .peers = node->transport(),
                                                          .outgoing = *outgoing,
                                                          .streams = streams.get(),
                                                          .reactors = first.sagas});
  views = std::make_unique<sql::ViewWorkers>(
      sql::ViewWorkers::Host{.control = first.views,
                             .views = host,
                             .detector = gossip.get(),
                             .policy = [this] { return node->operators().policy(); },
                             .share = first.sagas.share()});
}

void Server::Parts::BeginWork() {
  traces->Start(TraceResourceOf(node->config()));
  access->Start();
  access->WatchProvider();
  commits->Start();
  streams->Start();
  if (lanes) StartSagasAndViews(*lanes, first);
  sagas->Start();
  views->Start();
  relays->Start();
  files->Start();
  mesh->Start();
  migrations->Start();
  batch_replayer = std::make_unique<node::BatchReplayer>(node->world(), kinds->shards());
  batch_replayer->Start();
  scope.Spawn(FollowMap());
}

/// A node without a PostgreSQL listener also has to migrate the databases that it leads.
sql::Server& Server::Parts::SqlServer() {
  for (const auto& door : doors.all()) {
    if (sql::Server* const server = door->sql_server()) return *server;
  }
  if (unlistening_sql == nullptr) {
    unlistening_sql =
        std::make_unique<sql::Server>(node->world(), kinds->shards().directory(), node->control(),
                                      &node->transport(), access.get());
    unlistening_sql->SetTempDir(node->config().data_dir);
  }
  return *unlistening_sql;
}

void Server::Parts::MakeDoors() {
  if (lanes) {
    lanes->first().streams = streams.get();
    lanes->first().access = access.get();
  }
  const auto destinations_of = [this, timeout = node->config().request_timeout](
                                   const node::Reactor* at) -> files::EventDestinations {
    using door::queues::NewSnsPublisher;
    if (at == nullptr)
      return {streams.get(), NewSnsPublisher(node->world(), *streams, node->control(), timeout),
              access.get()};
    return {at->streams, NewSnsPublisher(at->lane->world(), *at->streams, *at->control, timeout),
            at->access};
  };
  files = std::make_unique<files::FileStorage>(files::FileStorage::Host{
      node->world(), node->config(), kinds->shards(), node->transport(), node->operators(),
      destinations_of, lanes ? &lanes->reactors() : nullptr, node->cluster_id(),
      former_chunk_directories});
  mesh = std::make_unique<mesh::ControlPlane>(
      mesh::ControlPlane::Parts{node->world(), kinds->shards(), node->transport(), *feeds, *gossip,
                                node->users(), node->config().name, node->config().failure_domain,
                                [this] { return node->config().request_timeout; }});
  const sql::MigrationHost databases{.world = &node->world(),
                                     .directory = &kinds->shards().directory(),
                                     .server = [this]() -> sql::Server& { return SqlServer(); }};
  migrations = std::make_unique<node::Migrations>(
      node->world(), kinds->shards(), MigrationTable(&files->On(0), databases, node->operators()));
  outgoing->SetDiscovery([this](const std::string& host) { return mesh->Resolve(host); });
  offered = std::make_unique<door::Host>(
      door::Host{.world = node->world(),
                 .config = node->config(),
                 .version = kReleaseVersion,
                 .settings = node->settings(),
                 .node = *node,
                 .cluster_id = node->cluster_id(),
                 .control = node->control(),
                 .access = *access,
                 .transport = node->transport(),
                 .detector = *gossip,
                 .shards = kinds->shards(),
                 .commits = *commits,
                 .lanes = lanes.get(),
                 .queues = streams.get(),
                 .events = events.get(),
                 .streams = streams.get(),
                 .sagas = sagas.get(),
                 .feeds = feeds.get(),
                 .relays = relays.get(),
                 .migrations = migrations.get(),
                 .files = files.get(),
                 .mesh = mesh.get(),
                 .outgoing = outgoing.get(),
                 .encryption = at_rest.get(),
                 .metrics = [this] { return door::admin::MetricsText(*offered); },
                 .check_removal =
                     [this](NodeId id, Instant deadline) {
                       return door::admin::CheckRemovalOnHost(offered.get(), id, deadline);
                     },
                 .doors = doors.all()});
  doors.Make(*offered);
  for (const auto& door : doors.all()) {
    if (sql::Server* const server = door->sql_server())
      server->OnMigrationWanted([this](const std::string& name) { migrations->Request(name); });
  }
}

/// What engines and peers need is theirs; clients have the rest.
void Server::Parts::ShareDescriptors(const placement::ClusterMap& map) {
  runtime::World& world = node->world();
  const node::NodeConfig& config = node->config();
  const node::DescriptorShares shares = node::SharesOf(world.DescriptorsMax());
  const std::size_t reactors = lanes ? lanes->reactors().size() : 1;
  // Every reactor has its own connections to each peer.
  std::size_t peers = std::max(map.nodes.size(), config.members.size()) * reactors;
  // In a large cluster, `accepted_peers` does not cover the peers' main connections. Each is a
  // third of what a peer is given.
  if (map.large) peers += map.nodes.size() / 3;
  const std::size_t engines = node::kNodeEngines + node::EnginesOfReactors(reactors);
  const auto room = node::RoomForClients(shares, engines, peers);
  if (room) {
    world.Clear(ConditionKind::kDescriptors, kKeyspaces);
  } else {
    world.Raise(ConditionKind::kDescriptors, kKeyspaces, room.error().message);
  }
  world.connections().SetMax(
      std::min<std::size_t>(config.connections_max, room.value_or(node::kClientsMin)));
}

/// Who asks to be a node of the cluster is in the audit log, whatever came of it; and so is whose
/// certificate was refused.
void Server::Parts::NoteStrangers() {
  if (credentials != nullptr) {
    credentials->OnRefused(
        [this](std::string_view entrance, const runtime::Address& who, const Error& why) {
          access->audit().Note({.door = entrance,
                                .client = ToText(who),
                                .user = "",
                                .action = "connect",
                                .object = "",
                                .outcome = Describe(why),
                                .refused = true});
        });
  }
  node->operators().OnAsked(
      [this](const std::string& name, const std::string& address, const Status& taken) {
        access->audit().Note({.door = "peers",
                              .client = address,
                              .user = "",
                              .action = "join",
                              .object = name,
                              .outcome = taken ? "ok" : Describe(taken.error()),
                              .refused = !taken.has_value()});
      });
}

/// With TLS and passwords alone, nothing would protect a new cluster until authentication is
/// enabled. Meanwhile its non-loopback listeners require a client certificate.
void Server::Parts::LimitAnonymousClients() {
  const security::Config& security = node->config().security;
  const bool passwords = security.client_certificates != security::Demand::kRequired;
  if (credentials == nullptr || !passwords || security.insecure) return;
  std::vector<std::string> exposed;
  for (const auto& [door, address] : node->config().listen) {
    if (!runtime::IsLoopback(address.host)) exposed.push_back(door);
  }
  credentials->LimitAnonymous(std::move(exposed), [this] { return access->on(); });
}

void Server::Parts::ServeClients() {
  LimitAnonymousClients();
  doors.Serve(credentials.get());
  doors.Log(node->world(), node->config());
}

void Server::Parts::FollowSettings() {
  node->settings().Follow([this, slow = Duration(-1)](const node::NodeConfig& now) mutable {
    ShareDescriptors(*node->control().map());
    // Redis's clients may have set it to something else since.
    if (now.slow_operation != slow) node->world().slow().SetThreshold(now.slow_operation);
    slow = now.slow_operation;
    node->world().tracer().SetSampling(now.trace_sample_ratio, now.trace_rate_max);
  });
}

/// Certificates keep strangers out; what those who are let in may do is another matter.
void Server::Parts::JudgeUsers() {
  runtime::World& world = node->world();
  const node::NodeConfig& config = node->config();
  const bool far = std::ranges::any_of(
      config.listen, [](const auto& door) { return !runtime::IsLoopback(door.second.host); });
  if (far && credentials != nullptr && !node->users().users()->enabled) {
    world.Raise(ConditionKind::kNoUsers, {}, {});
  } else {
    world.Clear(ConditionKind::kNoUsers);
  }
}

/// Keeps what is not told by the map itself in step with it.
Task<void> Server::Parts::FollowMap() {
  MapMetrics metrics(node->world().metrics());
  for (;;) {
    const placement::ClusterMapPtr map = node->control().map();
    gossip->FollowMap(*map, node->incarnation());
    if (credentials != nullptr) credentials->Revoke(node->operators().policy()->revocations);
    JudgeUsers();
    metrics.Follow(map, /*is_map_follower=*/!node->serves_main());
    ShareDescriptors(*map);
    co_await node->control().changed().Wait();
  }
}

Server::Server(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Server::~Server() = default;

Task<void> Server::Stop(Instant deadline) {
  parts_->backup_scheduler.reset();
  if (parts_->lanes) co_await parts_->lanes->HandOver(deadline);
  co_await parts_->node->PrepareToStop(deadline);
  co_await parts_->doors.Drain(deadline);
  for (const auto& [replication, kind] : parts_->kinds->list().all()) {
    co_await kind->PrepareToStop(deadline);
  }
  co_await parts_->kinds->PrepareLanesToStop(deadline);
  if (parts_->lanes) co_await parts_->lanes->CloseLogs(deadline);
  co_await parts_->traces->Stop(std::min(deadline, parts_->node->world().Now() + kLastExport));
}

void Server::RunBackupSchedules(node::BackupWorkers& workers) {
  const auto token = [access = parts_->access.get()] {
    constexpr Duration kLongestBackup = std::chrono::days(30);
    const auto root = access->on() ? access->ByCertificate("root") : std::nullopt;
    return root ? access->MakeToken(*root, kLongestBackup) : std::string();
  };
  node::Node& node = *parts_->node;
  parts_->backup_scheduler = std::make_unique<node::BackupScheduler>(
      node::BackupScheduler::Host{node.world(), node.config(), node.control(), node.operators(),
                                  *parts_->gossip, workers, token});
}

Task<bool> Server::HasCaughtUp() { return door::admin::HasCaughtUpOnHost(parts_->offered.get()); }

node::Node& Server::node() { return *parts_->node; }
node::RaftReplica* Server::ReplicaOf(ShardId shard) {
  return parts_->lanes ? parts_->lanes->ReplicaOf(shard) : parts_->node->raft_replica(shard);
}

Task<Status> Server::MoveReplica(ShardId shard, std::size_t reactor) {
  if (!parts_->lanes) co_return Fail(ErrorCode::kInvalidArgument, "This node has one reactor.");
  co_return co_await parts_->lanes->balancer().Move(shard, reactor);
}

node::Kinds& Server::kinds() { return parts_->kinds->list(); }
node::Cells& Server::CellsOf(ShardId shard) { return parts_->kinds->CellsOf(shard); }

}  // namespace coterie::server
