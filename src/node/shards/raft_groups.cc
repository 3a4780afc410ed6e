#include "node/shards/raft_groups.h"

#include <algorithm>
#include <utility>

#include "keyspace/events.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"
#include "model/streams/layout.h"
#include "node/control/apply.h"
#include "node/host/bulk_connection.h"
#include "node/host/memory.h"
#include "node/host/mutants.h"
#include "node/kind/logged_shard.h"
#include "node/ordered/log_replay.h"
#include "node/ordered/raft_codec.h"
#include "node/ordered/recovery.h"
#include "node/settings/history_hold.h"
#include "node/settings/leader_leases.h"
#include "node/shards/event_group.h"
#include "node/shards/group_monitor.h"
#include "node/shards/range_group.h"
#include "node/shards/replica_comparer.h"
#include "placement/confinement.h"
#include "runtime/at_once.h"
#include "storage/large_values.h"
#include "storage/segments/engine.h"
#include "storage/snapshot_stream.h"

namespace coterie::node {

namespace {

/// A transfer takes several syncs of the log, which concurrent ones share.
constexpr std::size_t kHandOversAtOnce = 256;
constexpr Duration kSpaceOpenPoll = 10ms;
constexpr std::size_t kTakenOverBytes = 256u << 10;  // in one turn
constexpr std::size_t kPendingBatchBytesMin = 8u << 20;

/// Terms of a group that began anew in epoch E lie above E << 32: so whatever is left somewhere of
/// the one that was lost is told from it. 0: it never began anew.
constexpr unsigned kTermBits = 32;
Term FirstTermOf(Epoch birth) { return Term(birth.value << kTermBits); }
Epoch BirthOf(Term term) { return Epoch(term.value >> kTermBits); }

Term TermOf(const raft::Message& message) {
  return std::visit([](const auto& any) { return any.term; }, message);
}

bool HasMember(const RaftReplica& replica, NodeId node) {
  const raft::Configuration& members = replica.core().configuration();
  return raft::IsVoter(members, node) || std::ranges::count(members.learners, node) != 0;
}

Result<bool> IsEmpty(const storage::Engine& engine) {
  const auto it = engine.Iterate({}, {});
  it->SeekToFirst();
  COT_TRY(it->status());
  return !it->Valid();
}

std::string SpaceDir(const std::string& dir, bool streams) {
  return dir + (streams ? "/streams" + std::string(storage::kForLargeValues) : "/groups");
}

runtime::Task<Result<std::string>> ExchangeClocks(NodeClock* own, std::uint64_t map,
                                                  std::string body) {
  txn::ClockExchange request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "clock exchange");
  own->Announce(clock::HybridTime(request.clock()));
  own->NoteSnapshot(request.keyspace(), clock::HybridTime(request.last_snapshot()));
  txn::Reply reply;
  reply.set_clock(own->latest().value);
  reply.set_map(map);
  co_return reply.SerializeAsString();
}

raft::Configuration FirstConfiguration(std::vector<NodeId> founders) {
  std::sort(founders.begin(), founders.end());
  const std::size_t voters = std::min(founders.size(), kFirstVotersMax);
  const auto middle = founders.begin() + static_cast<std::ptrdiff_t>(voters);
  return {
      .voters = {founders.begin(), middle}, .outgoing = {}, .learners = {middle, founders.end()}};
}

}  // namespace

RaftGroups::RaftGroups(const GroupHost& host, ControlState& control_state, ShardLocator& locator,
                       storage::EngineFactory engines, std::uint64_t cluster_id,
                       std::vector<NodeId> founders, std::map<ShardId, storage::WalShard> recovered,
                       KvGroup::Machines machines)
    : host_(host),
      engines_(std::move(engines)),
      cluster_id_(cluster_id),
      first_(FirstConfiguration(std::move(founders))),
      main_shard_(kMainShard),
      machines_(std::move(machines)),
      recovered_(std::move(recovered)),
      control_state_(control_state),
      locator_(locator),
      archive_(host.world, host.config, host.log_memory->bytes_max),
      comparer_(std::make_unique<ReplicaComparer>(*this)),
      monitor_(std::make_unique<GroupMonitor>(host)) {
  host_.transport.OnSharedMessage(FrameType::kRaft,
                                  [this](NodeId from, const Buffer& body) { OnRaft(from, body); });
  host_.transport.OnLost([this](NodeId peer) { OnUnreachable(peer); });
}

RaftGroups::~RaftGroups() { scope_.Cancel(); }

storage::WalShard RaftGroups::TakeRecovered(ShardId shard) {
  auto found = recovered_.extract(shard);
  return found.empty() ? storage::WalShard{} : std::move(found.mapped());
}

storage::WalShard RaftGroups::TakeJournal(ShardId place) { return TakeRecovered(place); }

std::string RaftGroups::EngineDirOf(ModelGroup& group) const {
  return SpaceDir(host_.config.data_dir, group.stream() != nullptr);
}

runtime::Task<Status> RaftGroups::OpenControl() {
  auto control = std::make_unique<storage::DirectoryHome>(
      host_.world, control_state_.EngineFactory(), GroupDir(host_.config, kControlShard));
  COT_CO_ASSIGN(control_,
                co_await RaftGroup::Open(&host_, kControlShard, &control_state_, std::move(control),
                                         TakeRecovered(kControlShard), GroupStart{first_}));
  co_return Ok();
}

runtime::Task<Result<bool>> RaftGroups::HasStates(runtime::Disk* disk, std::string dir) {
  COT_CO_ASSIGN(const bool groups, co_await disk->Exists(SpaceDir(dir, /*streams=*/false)));
  COT_CO_ASSIGN(const bool streams, co_await disk->Exists(SpaceDir(dir, /*streams=*/true)));
  co_return groups || streams;
}

runtime::Task<Status> RaftGroups::Open(bool map_may_be_old) {
  awaits_newest_map_ = map_may_be_old_ = map_may_be_old || host_.lost->lost();
  if (map_may_be_old_) host_.lost->Begin(kGroupsOfNewestMap);
  for (const bool streams : {false, true}) {
    COT_CO_ASSIGN(const bool exists,
                  co_await comparer_->LoadMarks(SpaceDir(host_.config.data_dir, streams)));
    if (exists || (!streams && control_ != nullptr)) COT_CO_TRY(co_await SpaceFor(streams));
  }
  if (control_ != nullptr) {
    COT_CO_TRY(co_await OpenKv(kMainShard, GroupStart{first_}));
    monitor_->Add(kMainShard, *groups_.at(kMainShard));
  }
  co_await archive_.Open();
  COT_CO_TRY(co_await Follow());
  archive_.RemoveUnattached();
  borders_ = std::make_unique<RangeBorders>(host_, control_state_, locator_, control_.get(),
                                            [this](ShardId shard) { return FindRange(shard); });
  told_ = host_.world.metrics().AddSource([this](MetricSamples& out) { Tell(out); });
  co_return Ok();
}

void RaftGroups::StartControl() {
  control_->Start();
  scope_.Spawn(PublishLoop());
}

void RaftGroups::Start() {
  started_ = true;
  if (control_ != nullptr) {
    StartControl();
    memberships_[kControlShard] = std::make_unique<Membership>(
        host_.world, *control_, [this] { return PlanOf(kControlShard); });
    memberships_[kControlShard]->Start();
  }
  scope_.Spawn(WatchWalGrowth());
  if (map_may_be_old_) scope_.Spawn(AwaitNewestMap());
  host_.transport.OnShardCall(
      kNodeClocks, Method::kRange, [this](NodeId, std::string body, Instant) {
        return ExchangeClocks(host_.clock.get(), control_state_.map()->version, std::move(body));
      });
  borders_->Start();
  for (const auto& [shard, here] : groups_) StartGroup(shard);
}

// Nothing of a map is to be seen before a restart would find it: a replica that it gave would
// otherwise be taken for a left-over of an older one then, and removed with what it acknowledged.
runtime::Task<void> RaftGroups::PublishLoop() {
  for (;;) {
    auto next = control_state_.unpublished();
    if (next == nullptr) {
      co_await control_state_.applied_more().Wait();
      continue;
    }
    Status durable = Ok();
    if (!COT_NODE_MUTANT(kFollowBeforeDurable)) durable = co_await control_->Flush();
    if (!durable) co_return control_->replica().OnDamage(durable.error());
    co_await PublishDurable(std::move(next));
  }
}

runtime::Task<Result<storage::EngineSpace*>> RaftGroups::SpaceFor(bool streams) {
  std::unique_ptr<storage::EngineSpace>& space = streams ? streams_space_ : space_;
  // A new map and a move may both need it first.
  while (opening_space_) co_await runtime::Sleep(host_.world.executor(), kSpaceOpenPoll);
  if (space != nullptr) co_return space.get();
  opening_space_ = true;
  auto opened = co_await OpenSpace(streams);
  opening_space_ = false;
  COT_CO_ASSIGN(space, std::move(opened));
  co_return space.get();
}

runtime::Task<Result<std::unique_ptr<storage::EngineSpace>>> RaftGroups::OpenSpace(bool streams) {
  const std::string dir = SpaceDir(host_.config.data_dir, streams);
  if (!streams) co_return co_await storage::EngineSpace::Open(host_.world, engines_, dir);
  storage::segments::Options options;
  options.separates = [](std::string_view key) {
    return storage::EngineSpace::WithoutRegion(key).starts_with(streams::layout::kBatches);
  };
  // Pending batches take the place of the memtables that they bypass.
  const MemoryShares shares =
      SharesOfMemory(host_.config.memory, std::max(host_.config.reactors, 1u));
  options.pending_bytes_max = std::max(2 * shares.memtable, kPendingBatchBytesMin);
  COT_CO_ASSIGN(auto engine, co_await storage::segments::SegmentEngine::Open(&host_.world, engines_,
                                                                             dir, options));
  auto* const segments = engine.get();
  COT_CO_ASSIGN(auto space, storage::EngineSpace::Over(host_.world, std::move(engine)));
  segments_ = segments;
  StartScrubbingSegments();
  co_return std::move(space);
}

runtime::Task<Status> RaftGroups::OpenKv(ShardId shard, GroupStart start) {
  COT_CO_ASSIGN(auto home, co_await HomeOf(shard));
  COT_CO_ASSIGN(auto opened,
                co_await KvGroup::Open(&host_, shard, std::move(home), TakeRecovered(shard),
                                       std::move(start), cluster_id_, machines_));
  groups_[shard] = std::move(opened);
  co_return Ok();
}

// Batches of records are large and never change: an engine for such has them.
runtime::Task<Status> RaftGroups::OpenStreams(ShardId shard, GroupStart start) {
  std::unique_ptr<storage::EngineHome> home = streams_space_->HomeOf(shard.value);
  COT_CO_ASSIGN(auto opened, co_await StreamGroup::Open(&host_, shard, std::move(home),
                                                        TakeRecovered(shard), std::move(start)));
  groups_[shard] = std::move(opened);
  co_return Ok();
}

runtime::Task<Status> RaftGroups::OpenEvents(ShardId shard, GroupStart start) {
  COT_CO_ASSIGN(auto home, co_await HomeOf(shard));
  COT_CO_ASSIGN(auto opened, co_await EventGroup::Open(&host_, shard, std::move(home),
                                                       TakeRecovered(shard), std::move(start)));
  groups_[shard] = std::move(opened);
  co_return Ok();
}

runtime::Task<Result<std::unique_ptr<storage::EngineHome>>> RaftGroups::HomeOf(ShardId shard) {
  COT_ASSERT(space_ != nullptr);
  COT_CO_ASSIGN(const bool apart,
                co_await host_.world.disk().Exists(GroupDir(host_.config, shard)));
  if (apart) COT_CO_TRY(co_await TakeOver(shard));
  co_return space_->HomeOf(shard.value);
}

/// Moves a group's state from its directory to the shared engine. A crash on the way leaves the
/// directory, and nothing in the region that is current.
runtime::Task<Status> RaftGroups::TakeOver(ShardId shard) {
  const std::string dir = GroupDir(host_.config, shard);
  const auto home = space_->HomeOf(shard.value);
  COT_CO_ASSIGN(const auto current, co_await home->OpenCurrent());
  COT_CO_ASSIGN(const bool empty, IsEmpty(*current));
  if (empty) {
    storage::DirectoryHome apart(host_.world, engines_, dir);
    COT_CO_ASSIGN(const auto from, co_await apart.OpenCurrent());
    COT_CO_ASSIGN(const auto to, co_await home->BeginNew());
    storage::SnapshotReader reader(*from, {}, {}, kTakenOverBytes);
    storage::SnapshotWriter writer(*to);
    while (!writer.complete()) {
      COT_CO_ASSIGN(const auto chunk, reader.NextChunk());
      COT_CO_TRY(writer.Apply(chunk.bytes));
      co_await runtime::Yield(host_.world.executor());
    }
    COT_CO_TRY(co_await home->Commit(to.get()));
    COT_CO_TRY(co_await home->RemoveOthers());
    host_.world.log().Info("node", "shard {}: its state has moved to the shared engine",
                           shard.value);
  }
  COT_CO_TRY(co_await host_.world.disk().Remove(dir));
  co_return Ok();
}

void RaftGroups::StartGroup(ShardId shard) {
  ModelGroup& here = *groups_.at(shard);
  here.Start();
  host_.transport.OnShardCall(shard, Method::kCompareReplica,
                              [this, shard](NodeId from, std::string body, Instant deadline) {
                                return comparer_->OnCall(shard, from, std::move(body), deadline);
                              });
  auto& membership = memberships_[shard];
  membership = std::make_unique<Membership>(host_.world, here.group(),
                                            [this, shard] { return PlanOf(shard); });
  membership->Start();
  if (locator_.count() > 1 && locator_.table()->Find(shard) != nullptr) {
    announcers_[shard].Spawn(AnnounceLeaders(shard, &here.group().replica()));
  }
  comparer_->StopIfMarked(shard);
}

ModelGroup* RaftGroups::Find(ShardId shard) const {
  const auto found = groups_.find(shard);
  return found == groups_.end() ? nullptr : found->second.get();
}

std::optional<LoggedShard> LoggedShardOf(Kind& ordered, ShardId shard) {
  ModelGroup* const here = static_cast<RaftGroups&>(ordered).Find(shard);
  if (here == nullptr) return std::nullopt;
  RaftReplica& replica = here->group().replica();
  return LoggedShard{&replica, replica.shared_engine()};
}

KvGroup* RaftGroups::kv(ShardId shard) {
  if (shard == kMainShard && !ServesMain()) return nullptr;
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : here->kv();
}

EventReplica* RaftGroups::events(ShardId shard) {
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : here->events();
}

Replica* RaftGroups::log_replica(ShardId shard) {
  if (shard == kMainShard && !ServesMain()) return nullptr;
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : &here->group().replica();
}

StreamReplica* RaftGroups::stream(ShardId shard) {
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : here->stream();
}

AppointedReplica* RaftGroups::appointed(ShardId shard) {
  const auto found = groups_.find(shard);
  if (found == groups_.end()) return nullptr;
  RaftReplica& replica = found->second->group().replica();
  return replica.IsAppointed() ? &replica : nullptr;
}

void RaftGroups::OnRaft(NodeId from, const Buffer& body) {
  auto decoded = DecodeRaft(body);
  if (!decoded) {  // no shard can be named; counted where one looks first
    if (!groups_.empty()) groups_.begin()->second->group().replica().OnMessage(from, std::nullopt);
    return;
  }
  if (locator_.ReactorOf(decoded->shard) == locator_.index()) {
    Deliver(from, std::move(*decoded));
  } else {
    ForwardRaft(from, std::move(*decoded));
  }
}

void RaftGroups::Deliver(NodeId from, DecodedRaft decoded) {
  if (decoded.shard <= kMainShard &&
      (std::holds_alternative<raft::AppendEntries>(decoded.message) ||
       std::holds_alternative<raft::InstallSnapshot>(decoded.message))) {
    control_heard_at_ = host_.world.Now();
  }
  if (decoded.shard == kControlShard) {
    if (control_ != nullptr) control_->replica().OnMessage(from, std::move(decoded.message));
    return;
  }
  // Before the message counts; however far ahead it is: who sent it may have read at that time.
  (void)clock_.Observe(decoded.clock, host_.world.WallNow());
  host_.clock->NoteLogged(decoded.clock);
  // One that is not here yet, or no more: as if lost.
  const auto found = groups_.find(decoded.shard);
  if (found == groups_.end()) return;
  RaftReplica& replica = found->second->group().replica();
  if (BirthOf(TermOf(decoded.message)) != BirthOf(replica.core().term())) return;
  replica.OnMessage(from, std::move(decoded.message), decoded.awaited);
}

void RaftGroups::OnUnreachable(NodeId peer) {
  if (control_ != nullptr) control_->replica().OnUnreachable(peer);
  for (auto& [shard, here] : groups_) {
    RaftReplica& replica = here->group().replica();
    if (replica.core().leader() != peer && !HasMember(replica, peer)) continue;
    replica.OnUnreachable(peer);
    replica.snapshots().replay().OnUnreachable(peer);
  }
}

bool RaftGroups::IsMember(NodeId node) const {
  for (const auto& [reactor, report] : reports_) {
    for (const auto& [shard, summary] : report.summaries->groups) {
      if (std::ranges::binary_search(summary.members, node)) return true;
    }
  }
  return HasMember(control_->replica(), node) ||
         std::ranges::any_of(groups_, [node](const auto& here) {
           return HasMember(here.second->group().replica(), node);
         });
}

void RaftGroups::TakeOverFromRemoved() {
  const placement::ClusterMapPtr map = control_state_.map();
  const auto take_over = [&](ModelGroup& here) {
    RaftReplica& replica = here.group().replica();
    const raft::Raft& core = replica.core();
    const NodeId leader = core.leader();
    const bool removed =
        leader != NodeId() && leader.value < map->next_node && !map->nodes.contains(leader);
    if (removed && map->version != 0) replica.OnMessage(leader, raft::TimeoutNow{core.term()});
  };
  if (std::exchange(node_removed_, false)) {
    for (const auto& [shard, here] : groups_) take_over(*here);
  } else {
    for (const ShardId shard : active()) take_over(*groups_.at(shard));
  }
}

bool RaftGroups::HasVote(NodeId node) const {
  const auto in = [node](RaftGroup& group) {
    return raft::IsVoter(group.replica().core().configuration(), node);
  };
  return in(*control_) || in(groups_.at(kMainShard)->group());
}

runtime::Task<void> RaftGroups::HandOverGroup(ShardId shard, Instant deadline) {
  ModelGroup* const here = Find(shard);
  if (here == nullptr || (sparse_ && host_.world.Now() >= deadline)) co_return;
  co_await here->group().HandOver({}, deadline);
}

runtime::Task<void> RaftGroups::HandOver(Instant deadline) {
  const std::vector<ShardId> shards = OpenShards();
  const auto hand_over = [&](std::size_t i) { return HandOverGroup(shards[i], deadline); };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), shards.size(), kHandOversAtOnce,
                                  &hand_over);
  if (control_ != nullptr) co_await control_->HandOver({}, deadline);
}

std::optional<GroupPlan> RaftGroups::PlanOf(ShardId id) const {
  const placement::ClusterMapPtr map = control_state_.map();
  const bool everywhere = id == kControlShard || id == kMainShard;
  const placement::Shard* const shard = map->FindShard(everywhere ? kMainShard : id);
  if (shard == nullptr) return std::nullopt;
  GroupPlan plan;
  for (const placement::ShardReplica& replica : shard->replicas) {
    auto& to = replica.phase == placement::Phase::kLeaving ? plan.leaving : plan.voters;
    to.push_back(replica.node);
  }
  // A successor must get through its wait before the other replicas campaign again.
  plan.leases = id != kControlShard && host_.config.election_timeout >= 5 * raft::kLeaseDuration &&
                WantsLeaderLeases(*control_state_.policy(), map->KeyspaceOf(id)->promise.name);
  if (!everywhere) {
    plan.learners = shard->non_voters;
    plan.leaders =
        placement::PreferredLeaders(*map, map->KeyspaceOf(id)->PlacementOf(*shard), *shard);
    return plan;
  }
  if (map->large) {  // a former voter keeps its vote until its successor has one, and then leaves
    RaftGroup& group = id == kControlShard ? *control_ : groups_.at(id)->group();
    for (const NodeId node : group.replica().core().configuration().voters) {
      const bool stays = std::ranges::find(plan.voters, node) != plan.voters.end();
      if (!stays && map->nodes.contains(node)) plan.learners.push_back(node);
    }
    return plan;
  }
  for (const auto& [node, info] : map->nodes) {
    const bool votes = std::find(plan.voters.begin(), plan.voters.end(), node) != plan.voters.end();
    if (!votes) plan.learners.push_back(node);
  }
  return plan;
}

bool RaftGroups::IsHere(ShardId id) const {
  if (locator_.ReactorOf(id) != locator_.index()) return false;
  const placement::Shard* const shard = control_state_.map()->FindShard(id);
  return shard != nullptr && placement::HasCopy(*shard, host_.self);
}

// An appointed leader has replicas drop what is not its own.
bool RaftGroups::IsOfLostGroup(ShardId shard, const RaftReplica& replica) const {
  return !replica.IsAppointed() &&
         BirthOf(replica.core().term()) < control_state_.FoundersOf(shard).birth;
}

// What was remembered of the group that was lost, a vote, is nothing to the one that began after
// it. Where the lost one's log is here still, it is opened as it was, and retired by Follow.
runtime::Task<Status> RaftGroups::BeginAnew(ShardId shard, Epoch birth, const GroupStart* start) {
  storage::WalShard& kept = recovered_[shard];
  const auto stored = DecodeHardState(kept.hard_state);
  if (HasLog(kept) || (stored && BirthOf(stored->raft.term) == birth)) co_return Ok();
  kept = {};
  if (!start->appointed) {
    kept.hard_state = EncodeHardState({{FirstTermOf(birth), NodeId(), LogIndex()}, start->first});
  }
  Status removed = co_await RemoveStates({shard});
  co_return removed;
}

runtime::Task<Status> RaftGroups::OpenGroup(const placement::Keyspace* keyspace, ShardId shard) {
  const keyspace::Traits& kind = keyspace::TraitsOf(keyspace->promise);
  const bool streams = kind.model == keyspace::Model::kStreams;
  if (streams || control_ == nullptr) COT_CO_TRY(co_await SpaceFor(streams));
  GroupStart start{.first = {}, .appointed = kind.appointed, .quiet = sparse_};
  const Founders founders = control_state_.FoundersOf(shard);
  if (std::ranges::find(founders.nodes, host_.self) != founders.nodes.end()) {
    start.first.voters = founders.nodes;
  }
  if (founders.birth != Epoch()) COT_CO_TRY(co_await BeginAnew(shard, founders.birth, &start));
  auto opened = kind.model == keyspace::Model::kRanges   ? OpenRange(shard, std::move(start))
                : streams                                ? OpenStreams(shard, std::move(start))
                : kind.model == keyspace::Model::kEvents ? OpenEvents(shard, std::move(start))
                                                         : OpenKv(shard, std::move(start));
  COT_CO_TRY(co_await std::move(opened));
  ModelGroup* const here = Find(shard);
  if (here == nullptr) co_return Ok();
  monitor_->Add(shard, *here);
  const placement::ClusterMapPtr newest = control_state_.map();
  const placement::Keyspace* const owner = newest->KeyspaceOf(shard);
  if (here->kv() != nullptr && owner != nullptr)  // before it begins to purge
    here->kv()->HoldHistory(HeldFrom(*control_state_.policy(), owner->promise.name));
  if (started_) StartGroup(shard);
  Configure(shard);
  pending_.insert(shard);  // it may be of a lost group, or have left meanwhile
  co_return Ok();
}

}  // namespace coterie::node
