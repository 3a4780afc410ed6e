#include "node/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/assert.h"
#include "base/contains.h"
#include "base/feature.h"
#include "coterie/peer.pb.h"
#include "model/kv/key_cache.h"
#include "model/ranges/dead_spans.h"
#include "model/ranges/write_tracker_memory.h"
#include "node/control_catch_up.h"
#include "node/control_keyspace.h"
#include "node/feed/map_feed.h"
#include "node/host/advertised.h"
#include "node/host/demo_delay.h"
#include "node/host/descriptors.h"
#include "node/host/disk_watch.h"
#include "node/host/founding.h"
#include "node/host/identity.h"
#include "node/host/join.h"
#include "node/host/memory.h"
#include "node/host/move_rate.h"
#include "node/host/mutants.h"
#include "node/host/peer_keys.h"
#include "node/host/scrub_options.h"
#include "node/host/transport.h"
#include "node/repair/rebuilder.h"
#include "node/repair/rebuilt_control.h"
#include "node/route/kv_client.h"
#include "node/settings/live_settings.h"
#include "node/shards/balancer.h"
#include "node/shards/group_caches.h"
#include "node/shards/raft_groups.h"
#include "placement/map_tree.h"
#include "runtime/disk.h"
#include "storage/durable_dir.h"

namespace coterie::node {

namespace {
constexpr Duration kLook = 1s;
constexpr Duration kReportPatience = 5s;
constexpr Duration kLeaderSilence = 5s;
constexpr Duration kNoControlAfter = 30s;
constexpr char kRemovedFile[] = "removed";  // in the data directory of a node that knows it
}  // namespace

struct Node::Parts {
  Parts(runtime::World& w, NodeConfig c, storage::EngineFactory e)
      : world(w),
        config(std::move(c)),
        engines(std::move(e)),
        locator(world.executor()),
        control_state(world.executor(), config.version),
        ended(world.executor()),
        incarnation_taken(world.executor()) {}
  ~Parts() {
    if (transport) transport->Stop();  // its tasks run handlers of the members below it
  }

  runtime::World& world;
  NodeConfig config;
  const storage::EngineFactory engines;
  std::unique_ptr<runtime::File> lock;
  std::shared_ptr<runtime::Listener> listener;
  NodeIdentity identity;
  std::unique_ptr<KnownBirths> births;
  std::unique_ptr<PeerKeys> keys;  // null if `config.version` has none
  std::vector<std::string> damaged_control;  // not empty until a new control store has caught up
  placement::ClusterMapPtr book;  // what was told when it joined
  bool old_format = false;        // at the start; no group but the control group is open
  std::unique_ptr<storage::Wal> wal;
  std::unique_ptr<LostMemory> lost;
  std::unique_ptr<DiskWatch> disk_watch;
  std::unique_ptr<LiveSettings> settings;  // of `config`, which is whole once there is an identity
  ShardLocator locator;
  ControlState control_state;
  std::unique_ptr<Transport> transport;
  std::unique_ptr<GroupHost> host;
  std::unique_ptr<GroupCaches> caches;
  std::unique_ptr<RaftGroups> groups;
  std::unique_ptr<MapFeed> feed;
  std::unique_ptr<ControlKeyspace> control;
  std::unique_ptr<Balancer> balancer;
  std::function<runtime::Task<Result<std::uint64_t>>(ShardId)> measure_shard;
  std::unique_ptr<Rebuilder> rebuilder;
  std::optional<Error> end;  // why this node must stop
  bool ending = false;
  runtime::Notification ended;
  bool taking_incarnation = false;
  runtime::Notification incarnation_taken;
  runtime::Scope scope;

  runtime::Task<Status> TakeIdentity();
  runtime::Task<Result<NodeIdentity>> Join();
  runtime::Task<Result<NodeIdentity>> Found();
  runtime::Task<Result<std::string>> OnJoin(std::string body, Instant deadline);
  runtime::Task<Result<std::string>> OnFounding(std::string body);
  runtime::Task<Status> OnIntroduced(NodeId from, Transport::Manifest manifest);
  std::uint32_t ActiveVersion() const;
  bool IsFormatOld() const;
  std::uint32_t KnownByAll(const placement::ClusterMap& map) const;
  void End(Error why);
  runtime::Task<void> EndForGood(Error why);
  bool WasRemoved(NodeId id) const;
  runtime::Task<void> WatchControl();
  runtime::Task<Status> OpenStorage();
  void SetHandlers();
  runtime::Task<void> FollowLoop();
  runtime::Task<void> FollowKeys();
  storage::WalOptions WalOptions() const;
  runtime::Task<Status> OpenGroups();
  void ForgetRemovedPeers();
  void SyncPeers();
  Status OnStranger(NodeId id) const;
  placement::ClusterMapPtr KnownMap() const;
  runtime::Task<void> NewestMap();
  std::vector<Member> Machines() const;
};

runtime::Task<Result<std::unique_ptr<Node>>> Node::Open(runtime::World& world, NodeConfig config,
                                                        storage::EngineFactory engines) {
  COT_ASSERT(config.version >= kPreviousVersion);
  COT_ASSERT(config.hold_version == 0 || config.hold_version >= kPreviousVersion);
  auto parts = std::make_unique<Parts>(world, std::move(config), std::move(engines));
  COT_CO_ASSIGN(parts->listener, world.network().Listen(parts->config.peer_listen));
  COT_CO_TRY(co_await parts->TakeIdentity());
  COT_CO_TRY(co_await parts->OpenStorage());
  parts->SetHandlers();
  co_return std::unique_ptr<Node>(new Node(std::move(parts)));
}

void Node::Serve() {
  COT_ASSERT(!parts_->old_format);
  if (parts_->keys) parts_->scope.Spawn(parts_->FollowKeys());
  parts_->transport->Start(parts_->listener);
  parts_->groups->Start();
  parts_->feed->Start();
  parts_->control->Start(parts_->keys.get());
  parts_->balancer->Start();
  parts_->scope.Spawn(parts_->FollowLoop());
  parts_->scope.Spawn(parts_->WatchControl());
}

runtime::Task<void> Node::AwaitStateOfJoin() {
  ControlState& state = parts_->control_state;
  while (state.map()->version < parts_->book->version && !parts_->end) {
    const Instant next = world().Now() + kLook;
    co_await state.changed().WaitUntil(next);
  }
  if (parts_->damaged_control.empty()) co_return;
  co_await AwaitRebuiltControl(&world(), parts_->control.get(), &parts_->end,
                               &parts_->damaged_control);
}

bool Node::has_old_format() const { return parts_->old_format; }

runtime::Task<Error> Node::RaiseOldFormat() {
  Parts* const parts = parts_.get();
  COT_ASSERT(parts->old_format);
  world().Raise(ConditionKind::kOldFormat, {},
                fmt::format("This node's data has format version {}.", parts->ActiveVersion()));
  // The other groups have yet to recover what the log has lost, so it must remember the loss.
  if (parts->lost->lost()) parts->lost->Begin(kGroupsOfNewestMap);
  if (parts->keys) parts->scope.Spawn(parts->FollowKeys());
  parts->transport->Start(parts->listener);
  parts->groups->StartControl();
  parts->feed->follower().Start();
  std::string logged;
  while (!parts->end && parts->IsFormatOld()) {
    parts->SyncPeers();
    const Status raised = co_await parts->control->RaiseOldVersion(world().Now() + kReportPatience);
    if (!raised && std::exchange(logged, raised.error().message) != raised.error().message) {
      world().Raise(ConditionKind::kOldFormat, {}, logged);
      world().log().Warn("node", "serving no clients: {}", Describe(raised.error()));
    }
    if (parts->IsFormatOld())
      co_await parts->control_state.changed().WaitUntil(world().Now() + kLook);
  }
  if (parts->end) co_return *parts->end;
  co_await parts->wal->Flush();
  co_return Error{ErrorCode::kStopped, Outcome::kNotApplied, "the format version was raised"};
}

void Node::StartRepair(const storage::ScrubOptions& files, std::function<void()> restart) {
  RaftGroups* const all = parts_->groups.get();
  all->StartScrubbing(files, NewScrubOptions(config()));
  parts_->rebuilder = std::make_unique<Rebuilder>(Rebuilder::Host{
      .world = world(),
      .config = config(),
      .cluster_id = cluster_id(),
      .transport = transport(),
      .control = control(),
      .await_newest_map = [this](Instant deadline) { return parts_->control->Newest(deadline); },
      .await_recovery = [all] { return all->AwaitRebuiltReactors(); },
      .hand_over = [all] { return all->HandOverAllReactors(); },
      .restart = std::move(restart)});
}

runtime::Task<Status> Node::Parts::TakeIdentity() {
  const std::string dir = config.data_dir;
  runtime::Disk& disk = world.disk();
  COT_CO_ASSIGN(const bool there, co_await disk.Exists(dir));
  COT_CO_TRY(co_await storage::MakeDirDurable(disk, dir));
  COT_CO_ASSIGN(lock, co_await disk.Lock(dir + "/lock"));
  COT_CO_ASSIGN(const auto names, co_await disk.List(dir));
  if (RangeContains(names, kRemovedFile)) co_return Fail(ErrorCode::kRemovedNode, dir);
  COT_CO_ASSIGN(auto known,
                co_await ReadIdentity(disk, dir, config.cluster, config.id, config.name));
  if (!known) {
    auto made = config.join.empty() ? co_await Found() : co_await Join();
    if (!made) {
      lock.reset();
      // A directory that was made for nothing is not left behind: it may be a mistyped name.
      if (!there && config.join.empty()) (void)co_await disk.Remove(dir);
      co_return std::unexpected(std::move(made.error()));
    }
    known = std::move(*made);
  }
  if (known->birth == 0) {
    COT_CO_ASSIGN(known->birth, co_await DrawnToken(&world, dir, "birth"));
  }
  COT_CO_ASSIGN(identity, co_await BeginIncarnation(disk, dir, config.cluster, std::move(*known)));
  config.id = identity.node;
  if (identity.founders.empty()) config.members.clear();  // it joined: the cluster's map says
  COT_CO_ASSIGN(births, co_await KnownBirths::Open(&world, dir));
  COT_CO_ASSIGN(auto map, co_await ReadBook(disk, dir));
  book = std::make_shared<const placement::ClusterMap>(std::move(map));
  const bool planned = RangeContains(names, kRebuildPlanFile);
  if (planned) COT_CO_TRY(co_await ExecuteRebuildPlan(&world, dir));
  if (planned || RangeContains(names, kDamagedDir)) world.Raise(ConditionKind::kRebuilding, {}, {});
  COT_CO_ASSIGN(damaged_control, co_await DamagedCopiesOf(&disk, dir, "shards/0"));
  co_return Ok();
}

runtime::Task<Result<NodeIdentity>> Node::Parts::Join() {
  config.id = NodeId();
  std::string public_key;
  if (HasFeature(config.version, Feature::kNodeKeys)) {
    COT_CO_ASSIGN(const auto key, co_await LoadNodeKey(&world, config.data_dir));
    public_key = key.public_key();
  }
  COT_CO_ASSIGN(Joined joined, co_await JoinCluster(&world, &config, std::move(public_key)));
  COT_CO_TRY(co_await WriteVouchers(&world.disk(), config.data_dir, std::move(joined.vouchers)));
  COT_CO_TRY(co_await WriteBook(world.disk(), config.data_dir, std::move(joined.map)));
  NodeIdentity made;
  made.node = joined.id;
  made.name = config.name;
  made.cluster_id = joined.cluster_id;
  co_return made;
}

runtime::Task<Result<NodeIdentity>> Node::Parts::Found() {
  NodeIdentity made;
  made.node = config.id;
  made.name = config.name;
  made.founders = FoundersOf(config);
  if (!std::binary_search(made.founders.begin(), made.founders.end(), config.id)) {
    co_return Fail(ErrorCode::kInvalidConfig, "this node is not among the members");
  }
  COT_CO_ASSIGN(made.birth, co_await DrawnToken(&world, config.data_dir, "birth"));
  COT_CO_ASSIGN(made.cluster_id, co_await FoundCluster(&world, &config, listener, made.birth));
  co_return made;
}

runtime::Task<Result<std::string>> Node::Parts::OnJoin(std::string body, Instant deadline) {
  if (old_format) co_return Fail(ErrorCode::kNoLeader, "the format version is being raised");
  co_return co_await control->OnJoin(std::move(body), deadline);
}

/// Another founder, with a new data directory, asks whether it may begin.
runtime::Task<Result<std::string>> Node::Parts::OnFounding(std::string body) {
  peer::Founding asked;
  if (!asked.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed);
  const NodeId from(asked.from());
  if (WasRemoved(from)) co_return Fail(ErrorCode::kRemovedNode);
  // A cluster of an earlier version: nobody has noted whom it had heard.
  const bool heard =
      from == config.id || births->Has(from) || identity.cluster_id == NameIdOf(config.cluster);
  if (heard) co_return Fail(ErrorCode::kForgottenNode, fmt::format("node {}", from.value));
  if (!identity.founders.empty()) COT_CO_TRY(SameFounders(identity.founders, asked));
  // The map has no key for this founder, so nothing shows that the request is its own.
  if (AuthenticationNeedsJoinToken(config, control->users()->enabled)) {
    co_return Fail(ErrorCode::kOtherFounders,
                   "Authentication is enabled, so a new node must join with a token.");
  }
  peer::FoundingReply reply;
  reply.set_begun(true);
  reply.set_cluster_id(identity.cluster_id);
  for (const auto& [id, info] : KnownMap()->nodes) {
    if (id != from) reply.add_peers(info.peer);
  }
  co_return reply.SerializeAsString();
}

runtime::Task<Status> Node::Parts::OnIntroduced(NodeId from, Transport::Manifest manifest) {
  // Not kNewerCommand: the nodes that still serve would then report that they are not ready.
  if (old_format && manifest.version < config.version) {
    co_return Fail(ErrorCode::kOldFormat,
                   fmt::format("Node '{}' runs a release that is too new for a rolling upgrade.",
                               config.name));
  }
  const std::uint32_t active = std::max(ActiveVersion(), kPreviousVersion);
  if (manifest.version < active) {
    co_return Fail(ErrorCode::kNewerCommand, fmt::format("version {} is active, node {} knows {}",
                                                         active, from.value, manifest.version));
  }
  auto learned = co_await births->Learn(from, manifest.birth);
  co_return learned;
}

// A node that has joined replays the log from its beginning, so its book may know better.
std::uint32_t Node::Parts::ActiveVersion() const {
  return std::max(control_state.map()->active_version, book->active_version);
}

// Only a cluster with a current version approves the rebuild of a control store.
bool Node::Parts::IsFormatOld() const {
  return KnownMap()->version != 0 && ActiveVersion() < kPreviousVersion && damaged_control.empty();
}

std::uint32_t Node::Parts::KnownByAll(const placement::ClusterMap& map) const {
  if (map.large) return feed->KnownByAll(map);
  std::map<NodeId, std::uint32_t> known{{config.id, config.version}};
  for (const PeerStatus& peer : transport->peers()) known[peer.id] = peer.version;
  std::uint32_t lowest = config.version;
  if (COT_NODE_MUTANT(kRaiseVersionAlone)) return lowest;
  for (const auto& [id, info] : map.nodes) {
    const auto said = known.find(id);
    lowest = std::min(lowest, said == known.end() ? 0 : said->second);
  }
  return lowest;
}

void Node::Parts::End(Error why) {
  const bool removed = why.code == ErrorCode::kRemovedNode;
  if (removed && COT_NODE_MUTANT(kServeAfterRemoval)) return;
  if (std::exchange(ending, true)) return;
  if (removed) world.Raise(ConditionKind::kRemoved, {}, why.message);
  if (why.code != ErrorCode::kStopped)
    world.log().Error("node", "this node stops: {}", Describe(why));
  scope.Spawn(EndForGood(std::move(why)));
}

/// The next start is to know of a removal, too: the first that it hears may not.
runtime::Task<void> Node::Parts::EndForGood(Error why) {
  if (why.code == ErrorCode::kRemovedNode) {
    const Status noted = co_await runtime::ReplaceFile(
        world.disk(), config.data_dir + "/" + kRemovedFile, why.message);
    if (!noted) world.log().Warn("node", "the removal is not noted: {}", Describe(noted.error()));
  }
  end = std::move(why);
  ended.NotifyAll();
}

bool Node::Parts::WasRemoved(NodeId id) const {
  const placement::ClusterMapPtr map = KnownMap();
  return map->version != 0 && !map->nodes.contains(id) && id.value < map->next_node;
}

storage::WalOptions Node::Parts::WalOptions() const {
  storage::WalOptions wal_options;
  wal_options.segment_bytes = config.wal_segment_bytes;
  // All that may be proposed and not committed can come in one turn, and has headers on top.
  wal_options.batch_bytes_max = 4 * raft::Config{}.uncommitted_bytes_max;
  return wal_options;
}

runtime::Task<Status> Node::Parts::OpenGroups() {
  groups = std::make_unique<RaftGroups>(*host, control_state, locator, engines, identity.cluster_id,
                                        identity.founders, wal->TakeRecovered(),
                                        [this] { return Machines(); });
  COT_CO_TRY(co_await groups->OpenControl());
  COT_CO_ASSIGN(auto follower, co_await MapFollower::Open(groups.get(), book));
  feed = std::make_unique<MapFeed>(*groups, std::move(follower));
  old_format = IsFormatOld();
  if (old_format) co_return Ok();
  COT_CO_ASSIGN(const auto stored, co_await ReadShardTable(&world.disk(), config.data_dir));
  // A shard that the stored table lacks has its data, if it has any, on the first reactor.
  auto table = std::make_shared<ShardTable>(stored.value_or(ShardTable()));
  // A node of a large cluster that has always had one reactor needs no entries.
  if (stored || config.reactors != 1 || !control_state.map()->large) {
    table->Follow(*control_state.published(), config.id, /*reactors=*/1);
  }
  for (const ShardId shard : groups->RecoveredShards()) table->Pin(shard);
  locator.SetTable(std::move(table));
  co_return co_await groups->Open(/*map_may_be_old=*/false);
}

runtime::Task<Status> Node::Parts::OpenStorage() {
  storage::WalOptions wal_options = WalOptions();
  // Made after the log was opened for the first time, and never removed.
  COT_CO_ASSIGN(wal_options.used_before, co_await world.disk().Exists(config.data_dir + "/shards"));
  COT_CO_ASSIGN(wal, co_await storage::Wal::Open(world, config.data_dir + "/wal", wal_options));
  lost = std::make_unique<LostMemory>(world, *wal);
  disk_watch = std::make_unique<DiskWatch>(world, config.data_dir, config.disk_reserve,
                                           config.wal_segment_bytes,
                                           [log = wal.get()](bool full) { log->NoteDisk(full); });
  settings = std::make_unique<LiveSettings>(config, world.log());
  settings->Follow([this](const NodeConfig& now) { disk_watch->SetReserve(now.disk_reserve); });
  Transport::Limits limits;
  limits.accepted_max = SharesOf(world.DescriptorsMax()).accepted_peers;
  transport =
      std::make_unique<Transport>(world, config.id, identity.cluster_id, config.members, limits);
  transport->SetCredentials(config.credentials.get());
  const MemoryShares shares = SharesOfMemory(config.memory);
  ranges::LimitWriteTrackers(shares.written_spans);
  ranges::LimitDeadSpans(shares.dead_spans);
  auto log_memory = std::make_shared<LogMemory>();
  log_memory->bytes_max = config.raft_log_bytes == 0 ? shares.raft_log : config.raft_log_bytes;
  const std::size_t key_cache_bytes = shares.first_capacity / std::max(config.reactors, 1U);
  host = std::make_unique<GroupHost>(GroupHost{
      world, config, config.id, *wal, *transport, lost.get(), std::move(log_memory),
      std::make_shared<kv::KeyCacheMemory>(key_cache_bytes), std::make_shared<MoveRate>()});
  world.caches().Join(runtime::NewCachePool(shares.cache_pool));
  caches = std::make_unique<GroupCaches>(*host, /*first_reactor=*/true);
  COT_CO_TRY(co_await OpenGroups());
  if (HasFeature(config.version, Feature::kNodeKeys)) {
    const bool intact = control_state.map()->version != 0 && damaged_control.empty();
    placement::ClusterMapPtr map = intact ? control_state.map() : nullptr;
    COT_CO_ASSIGN(keys,
                  co_await PeerKeys::Open(&world, config.data_dir, config.id, std::move(map)));
    transport->SetKeys(keys.get());
  }

  std::vector<placement::NodeInfo> first;
  for (const MemberConfig& member : config.members) {
    const auto& founders = identity.founders;
    const bool founder = std::find(founders.begin(), founders.end(), member.id) != founders.end();
    if (founder) first.push_back(InfoOf(member));
  }
  if (first.size() != identity.founders.size()) first.clear();  // addresses are missing
  control = std::make_unique<ControlKeyspace>(
      world, config, config.id, identity.cluster_id, std::move(first), groups->control_state(),
      groups->control(), *feed, *transport, [this](NodeId node) { return groups->HasVote(node); },
      [this](const placement::ClusterMap& map) { return KnownByAll(map); });
  if (old_format) co_return Ok();
  groups->borders().SetControl(*control);
  balancer =
      std::make_unique<Balancer>(*groups, locator, *control, *settings, identity.incarnation);
  lost->SetMapBarrier([this] { return NewestMap(); });
  co_return Ok();
}

void Node::Parts::SetHandlers() {
  transport->OnStranger([this](const MemberConfig& member) { return OnStranger(member.id); });
  transport->SetNameId(NameIdOf(config.cluster));
  transport->SetManifest({.birth = identity.birth, .version = config.version});
  transport->OnIntroduced(
      [this](NodeId from, Transport::Manifest manifest) { return OnIntroduced(from, manifest); });
  transport->OnRefused([this](NodeId, Error why) {
    if (why.code == ErrorCode::kNewerCommand) {
      world.Raise(ConditionKind::kNewerVersion, {}, why.message);
    }
    const bool final = why.code == ErrorCode::kRemovedNode || why.code == ErrorCode::kForgottenNode;
    if (final) End(std::move(why));
  });
  transport->OnCall(Method::kCatchUpControl, [this](NodeId, std::string, Instant deadline) {
    return ServeCatchUp(control.get(), deadline);
  });
  transport->OnGuest(Method::kControl, [this](NodeId, std::string body, Instant deadline) {
    return OnJoin(std::move(body), deadline);
  });
  transport->OnGuest(Method::kFounding, [this](NodeId, std::string body, Instant) {
    return OnFounding(std::move(body));
  });
  MemberConfig self{.id = config.id, .name = config.name, .peer = config.peer_listen};
  for (const MemberConfig& member : config.members) {
    if (member.id == config.id) self = member;
  }
  if (const auto here = AdvertisedPeer(config); !IsWildcard(here.host)) self.peer = here;
  transport->SetPeer(self);
  // If all nodes have new addresses, one that joined knows only its seeds, and not whose they are.
  // The transport keeps these as guesses when the map's addresses replace them.
  const placement::ClusterMapPtr map = KnownMap();
  if (map->large) {
    transport->SetSeeds(config.join);
    return SyncPeers();
  }
  for (const auto& [id, info] : map->nodes) {
    for (const runtime::Address& seed : config.join) {
      if (id == config.id || seed == self.peer || !MemberOf(info)) continue;
      transport->SetPeer({.id = id, .name = info.name, .peer = seed});
    }
  }
  SyncPeers();
}

placement::ClusterMapPtr Node::Parts::KnownMap() const {
  placement::ClusterMapPtr map = groups->control_state().map();
  return map->version == 0 ? book : map;
}

runtime::Task<void> Node::Parts::NewestMap() {
  for (;;) {
    const Instant deadline = world.Now() + kReportPatience;
    const Status read = co_await control->Newest(deadline);
    if (read) break;
    co_await runtime::Sleep(world.executor(), kLook);
  }
  while (groups->control_state().unpublished() != nullptr) {
    const Instant next = world.Now() + kLook;
    co_await groups->control_state().changed().WaitUntil(next);
  }
}

void Node::Parts::SyncPeers() {
  const placement::ClusterMapPtr map = KnownMap();
  if (map->version == 0) return;  // the configuration is all there is
  if (map->large) return transport->FollowLargeMap(map);
  for (const auto& [id, info] : map->nodes) {
    const auto member = id == config.id ? std::nullopt : MemberOf(info);
    if (member) transport->SetPeer(*member);
  }
}

void Node::Parts::ForgetRemovedPeers() {
  for (const PeerStatus& peer : transport->ActivePeers()) {
    // One that the map does not know yet may stay; so may one that a group still needs to go on.
    if (WasRemoved(peer.id) && !groups->IsMember(peer.id)) transport->RemovePeer(peer.id);
  }
}

Status Node::Parts::OnStranger(NodeId id) const {
  // It has passed the handshake. A node that has no map yet must hear of it from whoever leads by
  // then, be that a newcomer.
  if (!WasRemoved(id)) return Ok();
  return Fail(ErrorCode::kRemovedNode, fmt::format("node {}", id.value));
}

// A leader is known while a majority follows it; a member that hears nothing of it for long cannot
// know whether it was removed.
runtime::Task<void> Node::Parts::WatchControl() {
  Instant reached = world.Now();
  for (;;) {
    const ReplicaStatus status = groups->control().replica().status();
    const std::optional<PeerStatus> leader = transport->StatusOf(status.leader);
    const bool heard = feed->follower().active() ? control->leader().node != NodeId()
                                                 : leader && leader->HeardWithin(kLeaderSilence);
    if (status.leading || heard) {
      reached = world.Now();
      world.Clear(ConditionKind::kNoControl);
    } else if (world.Now() - reached >= kNoControlAfter) {
      world.Raise(
          ConditionKind::kNoControl, {},
          fmt::format(
              "for {} s",
              std::chrono::duration_cast<std::chrono::seconds>(world.Now() - reached).count()));
    }
    co_await runtime::Sleep(world.executor(), kLook);
  }
}

// Apart from FollowLoop, which may be busy for long with opening replicas.
runtime::Task<void> Node::Parts::FollowKeys() {
  keys->Follow(book);
  for (;;) {
    keys->Follow(control_state.map());
    co_await control_state.changed().Wait();
  }
}

runtime::Task<void> Node::Parts::FollowLoop() {
  for (;;) {
    // It has started without a map, and so could not know. The next start does.
    if (IsFormatOld()) {
      End({ErrorCode::kStopped, Outcome::kNotApplied, "the cluster's format version is old"});
      co_return;
    }
    SyncPeers();
    ForgetRemovedPeers();
    ApplyDemoDelays(config, *KnownMap(), *transport);
    groups->SampleLogs();
    settings->Apply(groups->control_state().policy());
    const Status followed = co_await groups->Follow();
    const placement::ClusterMapPtr map = groups->control_state().map();
    if (!followed) {
      world.Crash(Describe(followed.error()));
      co_return;
    }
    if (WasRemoved(config.id)) End({ErrorCode::kRemovedNode, Outcome::kNotApplied, {}});
    co_await groups->ReportMoves(control.get());
    if (map != groups->control_state().map()) continue;
    const Instant next = world.Now() + kLook;
    const bool news = co_await groups->control_state().changed().WaitUntil(next);
    if (!news) groups->TakeOverFromRemoved();
  }
}

std::vector<Member> Node::Parts::Machines() const {
  const placement::ClusterMapPtr map = KnownMap();
  std::vector<placement::NodeInfo> known;
  for (const auto& [id, info] : map->nodes) {
    if (!placement::IsMapFollower(*map, id)) known.push_back(info);
  }
  if (known.empty()) {
    for (const MemberConfig& member : config.members) known.push_back(InfoOf(member));
  }
  std::vector<Member> all;
  for (placement::NodeInfo& info : known) {
    all.push_back({.id = info.id,
                   .name = std::move(info.name),
                   .peer = std::move(info.peer),
                   .addresses = std::move(info.addresses)});
  }
  return all;
}

Node::Node(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
Node::~Node() = default;

runtime::Task<void> Node::PrepareToStop(Instant deadline) {
  co_await parts_->groups->HandOver(deadline);
  co_await parts_->wal->Flush();
  const Status marked = co_await parts_->wal->MarkEnd();
  if (!marked) parts_->world.log().Warn("node", "stopping: {}", Describe(marked.error()));
}

void Node::MeasureShardsWith(std::function<runtime::Task<Result<std::uint64_t>>(ShardId)> measure) {
  parts_->measure_shard = measure;
  parts_->balancer->MeasureShardsWith(std::move(measure));
}

runtime::Task<Result<std::uint64_t>> Node::MeasureShard(ShardId shard) {
  if (const auto bytes = parts_->groups->BytesOf(shard)) co_return *bytes;
  if (!parts_->measure_shard) co_return Fail(ErrorCode::kNotReplica);
  co_return co_await parts_->measure_shard(shard);
}

runtime::World& Node::world() { return parts_->world; }
std::uint64_t Node::cluster_id() const { return parts_->identity.cluster_id; }

KvKeyspace* Node::kv(ShardId shard) {
  return shard == kMainShard ? &parts_->groups->main() : parts_->groups->kv(shard);
}
KvClient Node::main_client() {
  return {world(), std::string(kMainKeyspace), [main = kv(kMainShard)] { return main; }};
}
bool Node::serves_main() const { return parts_->groups->ServesMain(); }
runtime::Task<Status> Node::CheckQuorum(Instant deadline) {
  if (!serves_main()) return parts_->control->Newest(deadline);
  return kv(kMainShard)->replica().ReadBarrier(deadline);
}
Kind& Node::ordered() { return *parts_->groups; }
RaftGroups& Node::groups() { return *parts_->groups; }
const GroupHost& Node::group_host() const { return *parts_->host; }
ShardLocator& Node::locator() { return parts_->locator; }
storage::WalOptions Node::wal_options() const { return parts_->WalOptions(); }
RaftReplica* Node::raft_replica(ShardId shard) {
  if (shard == ShardId(0)) return &parts_->groups->control().replica();
  ModelGroup* const here = parts_->groups->Find(shard);
  return here == nullptr ? nullptr : &here->group().replica();
}
StreamReplica* Node::stream(ShardId shard) { return parts_->groups->stream(shard); }
Control& Node::control() { return *parts_->control; }
UserStore& Node::users() { return *parts_->control; }
OperatorControl& Node::operators() { return *parts_->control; }
LiveSettings& Node::settings() { return *parts_->settings; }
std::optional<QuotaUse> Node::QuotaUseOf(ShardId shard) {
  return parts_->groups->QuotaUseOf(shard);
}
std::uint16_t Node::incarnation() const { return parts_->identity.incarnation; }

runtime::Task<Result<std::uint16_t>> Node::TakeIncarnation() {
  Parts* const parts = parts_.get();
  while (parts->taking_incarnation) co_await parts->incarnation_taken.Wait();
  struct Taking {  // one after the other: each reads what the last has written
    explicit Taking(Parts& p) : parts(p) { parts.taking_incarnation = true; }
    ~Taking() {
      parts.taking_incarnation = false;
      parts.incarnation_taken.NotifyAll();
    }
    Parts& parts;
  } const taking(*parts);
  const NodeConfig& config = parts->config;
  runtime::Disk& disk = parts->world.disk();
  COT_CO_ASSIGN(auto newest, co_await ReadIdentity(disk, config.data_dir, config.cluster, config.id,
                                                   parts->identity.name));
  if (!newest) co_return Fail(ErrorCode::kCorruptState, config.data_dir + "/identity");
  COT_CO_ASSIGN(
      const NodeIdentity taken,
      co_await BeginIncarnation(disk, config.data_dir, config.cluster, std::move(*newest)));
  co_return taken.incarnation;
}
storage::WalShard Node::TakeJournal(ShardId place) { return parts_->groups->TakeJournal(place); }

const NodeConfig& Node::config() const { return parts_->config; }
const storage::EngineFactory& Node::engines() const { return parts_->engines; }
LostMemory& Node::lost_memory() { return *parts_->lost; }
storage::Wal& Node::wal() { return *parts_->wal; }
Transport& Node::transport() { return *parts_->transport; }
storage::WalStats Node::wal_stats() const { return parts_->wal->stats(); }
const std::optional<Error>& Node::end() const { return parts_->end; }
runtime::Notification& Node::ended() { return parts_->ended; }
bool Node::ready() const {
  if (!serves_main()) return parts_->control->leader().node != NodeId();
  return parts_->groups->main().group().ready();
}

}  // namespace coterie::node
