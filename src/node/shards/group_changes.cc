// Follows the cluster map at the cost of its changes: opens, configures and closes the groups whose
// shards have changed, and reports the replicas that have finished moving.

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "keyspace/redis_database.h"
#include "keyspace/traits.h"
#include "model/kv/redis_model.h"
#include "node/control/apply.h"
#include "node/control/codec.h"
#include "node/ordered/log_replay.h"
#include "node/ordered/recovery.h"
#include "node/settings/full.h"
#include "node/settings/history_hold.h"
#include "node/settings/range_settings.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_group.h"
#include "runtime/at_once.h"

namespace coterie::node {

namespace {

constexpr Duration kMoveReportTimeout = 5s;
constexpr std::size_t kMoveReportsAtOnce = 64;
// With more shards, the heartbeats and timers of idle groups would take over 1 % of a core.
constexpr std::uint64_t kSparseAfterShards = 2048;
constexpr int kSparseQuiesceAfterHeartbeats = 3;

/// All nodes must agree on this, and it must never become false again: a follower that expects more
/// heartbeats than its leader sends wakes the group over and over.
bool WantsSparseTimers(const placement::ClusterMap& map) {
  return map.large || map.next_shard > kSparseAfterShards;
}

/// Whether the promises differ in more than the number of shards, which each split changes.
bool IsAltered(const keyspace::Promise& before, const keyspace::Promise& after) {
  if (before.shards == after.shards) return before != after;
  keyspace::Promise same_shards = before;
  same_shards.shards = after.shards;
  return same_shards != after;
}

/// Whether the settings or the plan of a group may differ although its shard is unchanged.
bool ConcernsAllGroups(const ControlData& before, const ControlData& after) {
  if (before.map.active_version != after.map.active_version) return true;
  if (WantsSparseTimers(before.map) != WantsSparseTimers(after.map)) return true;
  if (before.policy != after.policy && before.policy->settings != after.policy->settings) {
    return true;
  }
  return std::ranges::any_of(after.map.keyspaces, [&](const auto& named) {
    const placement::Keyspace* const earlier = before.map.Find(named.first);
    return earlier != nullptr && IsAltered(earlier->promise, named.second.promise);
  });
}

/// Whether the map waits for a report of the shard's leader.
bool IsMoving(const placement::Shard& shard) {
  return !shard.replaced.empty() || std::ranges::any_of(shard.replicas, [](const auto& replica) {
    return replica.phase != placement::Phase::kActive && !replica.ready;
  });
}

/// A shard of a keyspace that is at its quota takes nothing that adds data.
void SetFull(ModelGroup& shard, const std::string& keyspace, bool full) {
  std::function<Status()> admission;
  if (full) admission = [keyspace]() -> Status { return Fail(ErrorCode::kQuota, keyspace); };
  shard.group().replica().SetAdmission(std::move(admission));
}

void ApplySettings(ModelGroup& group, const keyspace::Promise& promise, const Policy& policy) {
  const std::string& name = promise.name;
  group.SetBeingRestored(HasRestoreMark(policy, name));
  if (KvGroup* const kv = group.kv()) {
    kv->SetQuota(name, QuotaOf(policy, name));
    kv->HoldHistory(HeldFrom(policy, name));
    if (keyspace::HoldsRedis(promise)) kv->UseRedisModel();
    return;
  }
  SetFull(group, name, IsFull(policy, name));
  if (RangeGroup* const range = group.range()) {
    const RangeSettings settings = RangeSettingsOf(policy, name);
    range->SetHistory(settings.history_ms, settings.held_until_ms, HeldFromMs(policy, name));
  }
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

}  // namespace

void RaftGroups::NoteChanges() {
  const std::shared_ptr<const ControlData> data = control_state_.published();
  if (data == noted_) return;
  std::shared_ptr<const ControlData> before = std::exchange(noted_, data);
  bool all = before == nullptr || ConcernsAllGroups(*before, *data);
  if (before == nullptr) before = std::make_shared<const ControlData>();
  const placement::ClusterMap& map = data->map;
  sparse_ = sparse_ || WantsSparseTimers(map);
  placement::NodeMap::ForEachChange(
      before->map.nodes, map.nodes,
      [&](NodeId, const placement::NodeInfo* was, const placement::NodeInfo* is) {
        if (is == nullptr) node_removed_ = true;
        if (was == nullptr || is == nullptr) return;
        all = all || was->data_center != is->data_center || was->draining != is->draining;
      });
  const auto replan = [this](ShardId shard) {
    const auto membership = memberships_.find(shard);
    if (membership != memberships_.end()) membership->second->Wake();
  };
  for (const ShardId id : placement::ChangedShards(before->map, map)) {
    ModelGroup* const here = Find(id);
    if (here != nullptr || IsHere(id)) pending_.insert(id);
    if (here == nullptr || !started_) continue;
    replan(id);
    // The change needs a leader, and no heartbeat would show soon that there is none.
    if (sparse_) std::ignore = here->group().replica().LeaderToAsk();
  }
  replan(kControlShard);
  replan(kMainShard);
  if (!all) return;
  for (const auto& [shard, here] : groups_) {
    pending_.insert(shard);
    replan(shard);
  }
}

runtime::Task<Status> RaftGroups::Follow() {
  if (started_ && map_may_be_old_) co_return Ok();
  if (!map_may_be_old_ && !std::exchange(leftovers_removed_, true)) {
    COT_CO_TRY(co_await RemoveLeftovers());
  }
  NoteChanges();
  const placement::ClusterMapPtr map = control_state_.map();
  struct Missing {
    const placement::Keyspace* keyspace;
    const placement::Shard* shard;
  };
  std::vector<Missing> missing;
  for (const ShardId id : std::exchange(pending_, {})) {
    if (groups_.contains(id)) {
      Review(id);
    } else if (id != kMainShard && IsHere(id)) {
      missing.push_back({map->KeyspaceOf(id), map->FindShard(id)});
    }
  }
  // In key order: whether a range shard awaits its split shows in the open shard before it.
  std::ranges::sort(missing, {}, [](const Missing& one) {
    return std::tie(one.keyspace->promise.name, one.shard->begin, one.shard->id);
  });
  for (const Missing& one : missing) COT_CO_TRY(co_await OpenIfReady(one.keyspace, one.shard->id));
  if (control_ != nullptr) control_->replica().snapshots().replay().Enable(archive_);
  UpdateQuotaConditions(*map);
  followed_ = map->version;
  co_return Ok();
}

void RaftGroups::Review(ShardId shard) {
  if (shard != kMainShard) {
    const RaftReplica& replica = groups_.at(shard)->group().replica();
    const ReplicaStatus status = replica.status();
    const bool lost = IsOfLostGroup(shard, replica);  // first it applies what it knows
    if (lost ? status.applied >= status.commit : !IsHere(shard)) {
      scope_.Spawn(Retire(shard));
      return;
    }
    if (lost) pending_.insert(shard);
  }
  Configure(shard);
}

runtime::Task<Status> RaftGroups::OpenIfReady(const placement::Keyspace* keyspace, ShardId shard) {
  const keyspace::Traits& kind = keyspace::TraitsOf(keyspace->promise);
  // The map and the open groups may have changed while earlier shards were opened.
  if (kind.agreement != keyspace::Agreement::kLog || !IsHere(shard) || groups_.contains(shard)) {
    co_return Ok();
  }
  if (retired_.contains(shard) || importing_.contains(shard)) {
    pending_.insert(shard);
    co_return Ok();
  }
  if (kind.model == keyspace::Model::kRanges && OpenPredecessor(shard) != nullptr) {
    COT_CO_ASSIGN(const bool created, HasState(shard));
    // With a log it was split off here before, and a rebuild has removed its state.
    const auto found = recovered_.find(shard);
    const bool rebuilt = host_.lost->lost() && found != recovered_.end() && HasLog(found->second);
    if (!created && !rebuilt && (BeforeSplit(shard) != nullptr || MayLagBehindMerge(shard))) {
      AnswerBeforeSplit(shard);
      pending_.insert(shard);
      co_return Ok();
    }
  }
  co_return co_await OpenGroup(keyspace, shard);
}

void RaftGroups::Configure(ShardId shard) {
  const placement::ClusterMapPtr map = control_state_.map();
  ModelGroup& group = *groups_.at(shard);
  RaftReplica& replica = group.group().replica();
  replica.snapshots().replay().Enable(archive_);
  Duration quiesce_after = host_.config.quiesce_after;
  if (sparse_ && shard != kMainShard && !replica.IsAppointed()) {
    replica.UseSparseTimers();
    // A restart or a lost node wakes thousands of groups at once.
    quiesce_after =
        std::min(quiesce_after, kSparseQuiesceAfterHeartbeats * host_.config.heartbeat_interval);
  }
  replica.SetQuiesceAfter(quiesce_after);
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  if (keyspace == nullptr) return;
  ApplySettings(group, keyspace->promise, *control_state_.policy());
  if (shard != kMainShard && IsMoving(*keyspace->shards.Find(shard))) moving_.insert(shard);
}

void RaftGroups::UpdateQuotaConditions(const placement::ClusterMap& map) {
  ForgetQuotasOfDropped(host_.world, map);
  if (control_ == nullptr) return;
  const PolicyPtr policy = control_state_.policy();
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (keyspace::TraitsOf(keyspace.promise).model == keyspace::Model::kKv) continue;
    NoteQuota(host_.world, name, IsFull(*policy, name));
  }
}

std::vector<RaftGroups::Move> RaftGroups::FinishedMoves() {
  const placement::ClusterMapPtr map = control_state_.map();
  std::erase_if(moving_, [&](ShardId id) {
    const placement::Shard* const shard = map->FindShard(id);
    return shard == nullptr || !groups_.contains(id) || !IsMoving(*shard);
  });
  std::vector<Move> moves;
  for (const ShardId id : moving_) {
    const RaftReplica& replica = groups_.at(id)->group().replica();
    if (!replica.status().leading || !replica.ConfigurationSettled()) continue;
    const placement::Shard* const shard = map->FindShard(id);
    const raft::Configuration& now = replica.core().configuration();
    // Whom an appointed leader counts may alone have what was acknowledged, unless all have it.
    const std::vector<NodeId>& in_sync = shard->leadership.in_sync;
    const auto counts = [&](NodeId node) {
      return !replica.core().quiesced() && std::ranges::find(in_sync, node) != in_sync.end();
    };
    const auto has_left = [&](NodeId node) { return !raft::IsVoter(now, node) && !counts(node); };
    for (const placement::ShardReplica& placed : shard->replicas) {
      const bool joined =
          placed.phase == placement::Phase::kJoining && raft::IsVoter(now, placed.node);
      const bool left = placed.phase == placement::Phase::kLeaving && has_left(placed.node);
      if (!placed.ready && (joined || left)) moves.push_back({id, shard->epoch, placed.node});
    }
    for (const NodeId node : shard->replaced) {
      if (has_left(node)) moves.push_back({id, shard->epoch, node});
    }
  }
  return moves;
}

runtime::Task<void> RaftGroups::ReportMoves(Control* control) {
  const std::vector<Move> moves = FinishedMoves();
  // The map is not followed meanwhile. Moves that miss the deadline are reported by the next call.
  const Instant deadline = host_.world.Now() + kMoveReportTimeout;
  const auto report = [&](std::size_t i) { return ReportMove(control, moves[i], deadline); };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), moves.size(), kMoveReportsAtOnce,
                                  &report);
}

runtime::Task<void> RaftGroups::ReportMove(Control* control, Move move, Instant deadline) {
  if (host_.world.Now() >= deadline) co_return;
  const auto done = co_await control->ReportReplica(move.shard, move.epoch, move.node, deadline);
  if (!done) host_.world.log().Warn("node", "report: {}", Describe(done.error()));
}

}  // namespace coterie::node
