#include "node/shards/raft_groups.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "keyspace/events.h"
#include "keyspace/streams.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/host/bulk_connection.h"
#include "node/host/mutants.h"
#include "node/kind/logged_shard.h"
#include "node/shards/event_group.h"
#include "node/ordered/log_replay.h"
#include "node/shards/lost_state.h"
#include "node/ordered/raft_codec.h"
#include "node/shards/range_group.h"
#include "node/ordered/recovery.h"
#include "node/settings/full.h"
#include "node/settings/range_settings.h"
#include "storage/large_values.h"
#include "storage/snapshot_stream.h"

namespace coterie::node {

namespace {

/// Longer than any request waits for a replica.
constexpr Duration kRetirement = 30s;
constexpr std::size_t kTakenOverBytes = 256u << 10;  // in one turn

/// A shard of a keyspace that is at its quota takes nothing that adds data.
void SetFull(ModelGroup& shard, const std::string& keyspace, bool full) {
  std::function<Status()> admission;
  if (full) admission = [keyspace]() -> Status { return Fail(ErrorCode::kQuota, keyspace); };
  shard.group().replica().SetAdmission(std::move(admission));
}

void NoteQuota(runtime::World& world, const std::string& keyspace, bool full) {
  if (full) world.Raise(ConditionKind::kQuota, keyspace, "Its shards hold as much as it may.");
  if (!full) world.Clear(ConditionKind::kQuota, keyspace);
}

void ForgetQuotasOfDropped(runtime::World& world, const placement::ClusterMap& map) {
  std::vector<std::string> dropped;
  for (const auto& [key, condition] : world.conditions().all()) {
    const bool quota = key.first == ConditionKind::kQuota;
    if (quota && map.Find(key.second) == nullptr) dropped.push_back(key.second);
  }
  for (const std::string& name : dropped) world.Clear(ConditionKind::kQuota, name);
}

/// Terms of a group that began anew in epoch E lie above E << 32: so whatever is left somewhere of
/// the one that was lost is told from it. 0: it never began anew.
constexpr unsigned kTermBits = 32;
Term FirstTermOf(Epoch birth) { return Term(birth.value << kTermBits); }
Epoch BirthOf(Term term) { return Epoch(term.value >> kTermBits); }

Term TermOf(const raft::Message& message) {
  return std::visit([](const auto& any) { return any.term; }, message);
}

/// Applies what is in the log of a lost group and was not known to be committed: it may have been
/// acknowledged, and nobody will ever say.
runtime::Task<Status> ApplyRest(runtime::World* world, const RaftReplica* replica,
                                kv::Store* store) {
  const LogIndex last = replica->status().last;
  for (LogIndex next = store->applied() + 1; next <= last; ++next) {
    const raft::EntryPtr entry = replica->core().EntryAt(next);
    const auto split = Split(entry->payload);
    if (entry->kind != raft::EntryKind::kCommand || !split) continue;
    const model::StateMachine::Command command{next, entry->term, split->command};
    while (store->applied() < next) {  // a large deletion takes several calls
      COT_CO_TRY(store->Apply(std::span(&command, 1), next, entry->term));
      co_await runtime::Yield(world->executor());
    }
  }
  co_return Ok();
}

bool IsEmpty(const storage::Engine& engine) {
  const auto it = engine.Iterate({}, {});
  it->SeekToFirst();
  return !it->Valid();
}

std::string StreamsDir(const NodeConfig& config) {
  return config.data_dir + "/streams" + std::string(storage::kForLargeValues);
}

raft::Configuration FirstConfiguration(std::vector<NodeId> founders) {
  std::sort(founders.begin(), founders.end());
  const std::size_t voters = std::min(founders.size(), kFirstVotersMax);
  const auto middle = founders.begin() + static_cast<std::ptrdiff_t>(voters);
  return {
      .voters = {founders.begin(), middle}, .outgoing = {}, .learners = {middle, founders.end()}};
}

}  // namespace

RaftGroups::RaftGroups(const GroupHost& host, storage::EngineFactory engines,
                       std::uint64_t cluster_id, std::vector<NodeId> founders,
                       std::map<ShardId, storage::WalShard> recovered, KvGroup::Machines machines)
    : host_(host),
      engines_(std::move(engines)),
      cluster_id_(cluster_id),
      first_(FirstConfiguration(std::move(founders))),
      main_shard_(kMainShard),
      machines_(std::move(machines)),
      recovered_(std::move(recovered)),
      control_state_(host.world.executor(), host.config.version),
      archive_(host.world, host.config, host.log_memory->bytes_max) {}

RaftGroups::~RaftGroups() { scope_.Cancel(); }

storage::WalShard RaftGroups::TakeRecovered(ShardId shard) {
  auto found = recovered_.extract(shard);
  return found.empty() ? storage::WalShard{} : std::move(found.mapped());
}

storage::WalShard RaftGroups::TakeJournal(ShardId place) { return TakeRecovered(place); }

runtime::Task<Status> RaftGroups::Open() {
  map_may_be_old_ = host_.lost->lost();
  if (map_may_be_old_) host_.lost->Begin(kGroupsOfNewestMap);
  // A few records, rewritten whole when they change: no database is needed for them.
  auto control = std::make_unique<storage::DirectoryHome>(
      host_.world, storage::MemoryEngineFactory(), GroupDir(host_.config, kControlShard));
  COT_CO_ASSIGN(control_,
                co_await RaftGroup::Open(&host_, kControlShard, &control_state_, std::move(control),
                                         TakeRecovered(kControlShard), GroupStart{first_}));
  if (host_.config.version >= kSharedEngine) {
    COT_CO_ASSIGN(space_, co_await storage::EngineSpace::Open(host_.world, engines_,
                                                              host_.config.data_dir + "/groups"));
  }
  COT_CO_ASSIGN(const bool streams, co_await host_.world.disk().Exists(StreamsDir(host_.config)));
  if (streams) COT_CO_TRY(co_await OpenStreamsSpace());
  COT_CO_TRY(co_await OpenKv(kMainShard, GroupStart{first_}));
  co_await archive_.Open();
  COT_CO_TRY(co_await Follow());
  archive_.RemoveUnattached();
  borders_ = std::make_unique<RangeBorders>(host_, control_state_, *control_,
                                            [this](ShardId shard) { return FindRange(shard); });
  told_ = host_.world.metrics().AddSource([this](MetricSamples& out) { Tell(out); });
  co_return Ok();
}

void RaftGroups::Start() {
  control_->Start();
  scope_.Spawn(PublishLoop());
  if (map_may_be_old_) scope_.Spawn(AwaitNewestMap());
  memberships_[kControlShard] = std::make_unique<Membership>(
      host_.world, *control_, control_state_.changed(), [this] { return PlanOf(kControlShard); });
  memberships_[kControlShard]->Start();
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
    control_state_.Publish(std::move(next));
  }
}

runtime::Task<Status> RaftGroups::OpenStreamsSpace() {
  const std::string dir = StreamsDir(host_.config);
  COT_CO_ASSIGN(streams_space_, co_await storage::EngineSpace::Open(host_.world, engines_, dir));
  co_return Ok();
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
  if (streams_space_ == nullptr) COT_CO_TRY(co_await OpenStreamsSpace());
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

// What an older version of this program would have to go on with stays as that knows it.
runtime::Task<Result<std::unique_ptr<storage::EngineHome>>> RaftGroups::HomeOf(ShardId shard) {
  const std::string dir = GroupDir(host_.config, shard);
  COT_CO_ASSIGN(const bool apart, co_await host_.world.disk().Exists(dir));
  const bool may_move = control_state_.map()->active_version >= kSharedEngine;
  if (space_ == nullptr || (apart && !may_move)) {
    co_return std::make_unique<storage::DirectoryHome>(host_.world, engines_, dir);
  }
  if (apart) COT_CO_TRY(co_await TakeOver(shard));
  co_return space_->HomeOf(shard.value);
}

/// Moves a group's state from its directory to the shared engine. A crash on the way leaves the
/// directory, and nothing in the region that is current.
runtime::Task<Status> RaftGroups::TakeOver(ShardId shard) {
  const std::string dir = GroupDir(host_.config, shard);
  const auto home = space_->HomeOf(shard.value);
  COT_CO_ASSIGN(const auto current, co_await home->OpenCurrent());
  if (IsEmpty(*current)) {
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
  auto& membership = memberships_[shard];
  membership = std::make_unique<Membership>(host_.world, here.group(), control_state_.changed(),
                                            [this, shard] { return PlanOf(shard); });
  membership->Start();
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
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : here->kv();
}

EventReplica* RaftGroups::events(ShardId shard) {
  ModelGroup* const here = Find(shard);
  return here == nullptr ? nullptr : here->events();
}

Replica* RaftGroups::log_replica(ShardId shard) {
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

void RaftGroups::OnRaft(NodeId from, std::string_view body) {
  auto decoded = DecodeRaft(body);
  if (!decoded) {  // no shard can be named; counted where one looks first
    main().group().replica().OnMessage(from, std::nullopt);
    return;
  }
  if (decoded->shard == kControlShard) {
    control_->replica().OnMessage(from, std::move(decoded->message));
    return;
  }
  // Before the message counts; however far ahead it is: who sent it may have read at that time.
  (void)clock_.Observe(decoded->clock, host_.world.WallNow());
  // One that is not here yet, or no more: as if lost.
  const auto found = groups_.find(decoded->shard);
  if (found == groups_.end()) return;
  RaftReplica& replica = found->second->group().replica();
  if (BirthOf(TermOf(decoded->message)) != BirthOf(replica.core().term())) return;
  replica.OnMessage(from, std::move(decoded->message), decoded->awaited);
}

void RaftGroups::OnUnreachable(NodeId peer) {
  control_->replica().OnUnreachable(peer);
  for (auto& [shard, here] : groups_) {
    RaftReplica& replica = here->group().replica();
    replica.OnUnreachable(peer);
    replica.snapshots().replay().OnUnreachable(peer);
  }
}

bool RaftGroups::IsMember(NodeId node) const {
  const auto in = [node](RaftGroup& group) {
    const auto members = raft::MembersOf(group.replica().core().configuration());
    return std::binary_search(members.begin(), members.end(), node);
  };
  return in(*control_) || std::any_of(groups_.begin(), groups_.end(),
                                      [&](const auto& here) { return in(here.second->group()); });
}

void RaftGroups::TakeOverFrom(NodeId removed) {
  for (auto& [shard, here] : groups_) {
    RaftReplica& replica = here->group().replica();
    const raft::Raft& core = replica.core();
    if (core.leader() == removed) replica.OnMessage(removed, raft::TimeoutNow{core.term()});
  }
}

bool RaftGroups::HasVote(NodeId node) const {
  const auto in = [node](RaftGroup& group) {
    return raft::IsVoter(group.replica().core().configuration(), node);
  };
  return in(*control_) || in(groups_.at(kMainShard)->group());
}

runtime::Task<void> RaftGroups::HandOver(Instant deadline) {
  std::vector<ShardId> shards;
  for (const auto& [shard, here] : groups_) shards.push_back(shard);
  for (const ShardId shard : shards) {
    ModelGroup* const here = Find(shard);
    if (here != nullptr) co_await here->group().HandOver({}, deadline);
  }
  co_await control_->HandOver({}, deadline);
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
  if (!everywhere) return plan;
  for (const auto& [node, info] : map->nodes) {
    const bool votes = std::find(plan.voters.begin(), plan.voters.end(), node) != plan.voters.end();
    if (!votes) plan.learners.push_back(node);
  }
  return plan;
}

std::vector<RaftGroups::Move> RaftGroups::FinishedMoves() {
  std::vector<Move> moves;
  const placement::ClusterMapPtr map = control_state_.map();
  for (const auto& [id, here] : groups_) {
    RaftReplica& replica = here->group().replica();
    const placement::Shard* const shard = map->FindShard(id);
    if (id == kMainShard || shard == nullptr) continue;
    if (!replica.status().leading || !replica.ConfigurationSettled()) continue;
    const raft::Configuration& now = replica.core().configuration();
    // Whom an appointed leader counts may alone have what was acknowledged, unless all have it.
    const std::vector<NodeId>& in_sync = shard->leadership.in_sync;
    const auto counts = [&](NodeId node) {
      return !replica.core().quiesced() && std::ranges::find(in_sync, node) != in_sync.end();
    };
    for (const placement::ShardReplica& placed : shard->replicas) {
      const bool votes = raft::IsVoter(now, placed.node);
      const bool joined = placed.phase == placement::Phase::kJoining && votes;
      const bool left =
          placed.phase == placement::Phase::kLeaving && !votes && !counts(placed.node);
      if (!placed.ready && (joined || left)) moves.push_back({id, shard->epoch, placed.node});
    }
  }
  return moves;
}

bool RaftGroups::IsHere(ShardId id) const {
  const placement::Shard* const shard = control_state_.map()->FindShard(id);
  return shard != nullptr &&
         std::any_of(shard->replicas.begin(), shard->replicas.end(),
                     [&](const placement::ShardReplica& r) { return r.node == host_.self; });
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

runtime::Task<Status> RaftGroups::Follow() {
  const bool started = memberships_.contains(kControlShard);
  if (started && map_may_be_old_) co_return Ok();
  if (!map_may_be_old_ && !std::exchange(leftovers_removed_, true)) {
    COT_CO_TRY(co_await RemoveLeftovers());
  }
  std::vector<ShardId> gone;
  for (const auto& [shard, here] : groups_) {
    if (shard == kMainShard) continue;
    const RaftReplica& replica = here->group().replica();
    const ReplicaStatus status = replica.status();
    const bool lost = IsOfLostGroup(shard, replica);  // first it applies what it knows
    if (lost ? status.applied >= status.commit : !IsHere(shard)) gone.push_back(shard);
  }
  for (const ShardId shard : gone) scope_.Spawn(Retire(shard));
  const placement::ClusterMapPtr map = control_state_.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    const keyspace::Traits& kind = keyspace::TraitsOf(keyspace.promise);
    if (kind.agreement != keyspace::Agreement::kLog) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      const bool wanted = shard.id != kMainShard && IsHere(shard.id);
      if (!wanted || groups_.contains(shard.id) || retired_.contains(shard.id)) continue;
      const bool by_range = kind.model == keyspace::Model::kRanges;
      if (by_range && BeforeSplit(shard.id) != nullptr) {
        COT_CO_ASSIGN(const bool made, HasState(shard.id));
        if (!made) {
          AnswerBeforeSplit(shard.id);
          continue;
        }
      }
      GroupStart start{.first = {}, .appointed = kind.appointed};
      const Founders founders = control_state_.FoundersOf(shard.id);
      if (std::ranges::find(founders.nodes, host_.self) != founders.nodes.end()) {
        start.first.voters = founders.nodes;
      }
      if (founders.birth != Epoch()) {
        COT_CO_TRY(co_await BeginAnew(shard.id, founders.birth, &start));
      }
      auto opened =
          by_range                                  ? OpenRange(shard.id, std::move(start))
          : kind.model == keyspace::Model::kStreams ? OpenStreams(shard.id, std::move(start))
          : kind.model == keyspace::Model::kEvents  ? OpenEvents(shard.id, std::move(start))
                                                    : OpenKv(shard.id, std::move(start));
      COT_CO_TRY(co_await std::move(opened));
      if (started) StartGroup(shard.id);
    }
  }
  const auto use_version = [&](RaftReplica& replica) {
    if (map->active_version >= kRecordsOnWire) replica.SendRecords();
    if (map->active_version >= kBulkSince) replica.snapshots().replay().Enable(archive_);
  };
  use_version(control_->replica());
  for (const auto& [shard, here] : groups_) use_version(here->group().replica());
  if (map->active_version >= kQuiescence) {
    for (const auto& [shard, here] : groups_) {
      here->group().replica().SetQuiesceAfter(host_.config.quiesce_after);
    }
  }
  ObeySettings(*map);
  followed_ = map->version;
  co_return Ok();
}

void RaftGroups::ObeySettings(const placement::ClusterMap& map) {
  ForgetQuotasOfDropped(host_.world, map);
  const PolicyPtr policy = control_state_.policy();
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (keyspace::TraitsOf(keyspace.promise).model == keyspace::Model::kKv) {
      KvGroup* const here = kv(keyspace.shards.front().id);
      if (here != nullptr) here->SetQuota(name, QuotaOf(*policy, name));
      continue;
    }
    const bool full = IsFull(*policy, name);
    const RangeSettings told = RangeSettingsOf(*policy, name);
    for (const placement::Shard& shard : keyspace.shards) {
      ModelGroup* const here = Find(shard.id);
      if (here == nullptr) continue;
      SetFull(*here, name, full);
      if (RangeGroup* const range = here->range()) {
        range->SetHistory(told.history_ms, told.held_until_ms);
      }
    }
    NoteQuota(host_.world, name, full);
  }
}

// The map without it is durable, so that no restart takes the group for one that is here: first its
// log is forgotten, then its state.
runtime::Task<void> RaftGroups::Retire(ShardId shard) {
  memberships_.erase(shard);
  auto taken = groups_.extract(shard);
  COT_ASSERT(!taken.empty());
  ModelGroup& group = *(retired_[shard] = std::move(taken.mapped()));
  const bool lost = IsOfLostGroup(shard, group.group().replica());
  const placement::ClusterMapPtr map = control_state_.map();
  const std::string hard_state = lost || map->FindShard(shard) == nullptr
                                     ? std::string()
                                     : group.group().replica().HardStateOfNonMember();
  group.Stop();
  host_.world.log().Info("node", "shard {} has left this node", shard.value);
  if (lost) co_await KeepLost(shard, &group);
  storage::WalBatch batch;
  batch.PutReset(shard);
  batch.PutHardState(shard, hard_state);
  Status done = co_await host_.wal.Append(std::move(batch));
  co_await runtime::Sleep(host_.world.executor(), kRetirement);
  // A machine that was away learns one map after another: first that it has left.
  if (!lost && IsOfLostGroup(shard, group.group().replica())) co_await KeepLost(shard, &group);
  retired_.at(shard).reset();
  if (done) done = co_await RemoveStates({shard});
  if (!done) {
    host_.world.Crash(Describe(done.error()));
    co_return;
  }
  if (!hard_state.empty()) {  // should it come back, it still knows its vote
    storage::WalShard kept;
    kept.hard_state = hard_state;
    recovered_[shard] = std::move(kept);
  }
  retired_.erase(shard);
  control_state_.changed().NotifyAll();
}

/// What this node has of a group that is lost: perhaps nobody else has anything.
runtime::Task<void> RaftGroups::KeepLost(ShardId shard, ModelGroup* group) {
  const placement::ClusterMapPtr map = control_state_.map();
  KvGroup* const kv = group->kv();
  for (;;) {
    Status kept = Fail(ErrorCode::kUnimplemented, "its keyspace has no backups");
    if (kv != nullptr) {
      kept = co_await ApplyRest(&host_.world, &group->group().replica(), &kv->store());
    }
    if (kept) {
      kept =
          co_await KeepAsBackup(&host_.world, &host_.config, &kv->store(), map->KeyspaceOf(shard));
    }
    if (kept) co_return;
    host_.world.log().Error("node", "shard {}: nothing is kept of the group that was lost: {}",
                            shard.value, Describe(kept.error()));
    if (kept.error().code != ErrorCode::kDiskFull) co_return;
    co_await runtime::Sleep(host_.world.executor(), kRetirement);  // until there is room for it
  }
}

/// Durably in the shared engine: a group that came back would otherwise meet what it was before.
runtime::Task<Status> RaftGroups::RemoveStates(std::vector<ShardId> shards) {
  std::vector<std::uint64_t> owners;
  for (const ShardId shard : shards) {
    COT_CO_TRY(co_await host_.world.disk().Remove(GroupDir(host_.config, shard)));
    owners.push_back(shard.value);
  }
  if (owners.empty()) co_return Ok();
  for (auto* space : {space_.get(), streams_space_.get()}) {
    if (space != nullptr) COT_CO_TRY(co_await space->Remove(owners));
  }
  co_return Ok();
}

}  // namespace coterie::node
