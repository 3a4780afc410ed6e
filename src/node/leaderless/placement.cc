#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "base/contains.h"
#include "keyspace/sites.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"
#include "node/leaderless/mutants.h"
#include "node/leaderless/splits.h"
#include "node/leaderless/state.h"
#include "placement/data_centers.h"
#include "placement/dead_nodes.h"
#include "placement/plan.h"
#include "placement/sites.h"

// Following the cluster map: shards come, change and go.
namespace coterie::node {

using placement::Phase;

namespace {
// Beside the store's own records in its engine: the map that was last adopted, and its shards.
constexpr char kPlacementKey[] = "\xffplacement";
constexpr char kPlacementFormat = 1;
constexpr std::uint64_t kOfTables = 256;  // stored in the place of a shard's conflict policy
constexpr Duration kReportPatience = 5s;
constexpr std::size_t kSlotsEverMax = 1u << 20;  // what a ticket can name

bool IsLeaderless(const placement::Keyspace& keyspace) {
  return keyspace::TraitsOf(keyspace.promise).agreement == keyspace::Agreement::kNone;
}

/// The replicas of a shard, including replaced ones. Such a replica acts as if it were leaving. The
/// others treat it as joining: they exchange mutations with it and keep tombstones for it, but
/// count it in no quorum.
std::vector<placement::ShardReplica> ReplicasSeenBy(NodeId self, const placement::Shard& shard) {
  std::vector<placement::ShardReplica> replicas = shard.replicas;
  for (const NodeId node : shard.replaced)
    replicas.push_back({.node = node, .phase = node == self ? Phase::kLeaving : Phase::kJoining});
  return replicas;
}

/// What a slot needs to know about splits. Some of it changes without a new epoch.
void PlaceForSplits(Slot& slot, NodeId self, const placement::Keyspace& keyspace,
                    const placement::Shard& shard) {
  slot.sealed = placement::IsSealed(shard);
  slot.proposes_splits = placement::SplitsByHash(keyspace.promise) &&
                         shard.replicas.front().node == self && shard.replaced.empty();
  if (shard.origin == ShardId()) return;
  slot.range = placement::HashRangeOf(keyspace.shards, keyspace.shards.Locate(shard.id).position());
}

/// A split ends only when all replicas have all of this node's mutations.
void CountInheritedMutations(Slot& slot) {
  slot.acks.OwnUpTo(slot.last);
  for (Remote& remote : slot.others) {
    remote.sent = slot.last;
    slot.acks.UpTo(remote.node, slot.last);
  }
}

/// A replica that was dropped without a hand-over may only be cut off. With others that have missed
/// this epoch it could form a second quorum, so its successor waits for a majority to know it.
bool HasFencedPredecessor(const placement::ClusterMap& map, NodeId self, const Slot& slot) {
  const placement::Shard* const shard = map.FindShard(slot.id);
  if (shard == nullptr) return false;
  const auto own = std::ranges::find(shard->replicas, self, &placement::ShardReplica::node);
  if (own == shard->replicas.end() || !map.nodes.contains(own->replaces)) return true;
  int margin = 0;
  for (const Remote& remote : slot.others) {
    if (remote.node == own->replaces && remote.phase != Phase::kJoining) return true;
    if (remote.phase == Phase::kActive && map.nodes.contains(remote.node))
      margin += remote.reached ? 1 : -1;
  }
  return margin > 0;
}

/// Whether a shard of this node is on this lane.
bool Takes(const LeaderlessReplicas::Host& host, ShardId shard, const Slot* slot) {
  return !host.takes || host.takes(shard, slot != nullptr);
}
}  // namespace

Slot* LeaderlessReplicas::State::Find(ShardId shard) {
  const auto found = slots.find(shard);
  return found == slots.end() ? nullptr : found->second.get();
}
const Slot* LeaderlessReplicas::State::Find(ShardId shard) const {
  const auto found = slots.find(shard);
  return found == slots.end() ? nullptr : found->second.get();
}

Slot& LeaderlessReplicas::State::MakeSlot(ShardId shard, clock::Actor actor) {
  COT_ASSERT(by_number.size() < kSlotsEverMax);
  auto slot = std::make_unique<Slot>();
  slot->id = shard;
  slot->actor = actor;
  slot->number = static_cast<std::uint32_t>(by_number.size());
  by_number.push_back(slot.get());
  return *(slots[shard] = std::move(slot));
}

Status LeaderlessReplicas::State::OpenInStore(const Slot& slot) {
  if (slot.tables) return tables.OpenShard(slot.id);
  store.OpenShard(slot.id, slot.conflict);
  return Ok();
}

Status LeaderlessReplicas::State::Remember(std::uint64_t version) {
  std::string value(1, kPlacementFormat);
  remembered_version = std::max(remembered_version, version);
  PutVarint(value, remembered_version);
  for (const auto& [id, slot] : slots) {
    PutVarint(value, id.value);
    PutVarint(value, slot->tables ? kOfTables : static_cast<std::uint64_t>(slot->conflict));
  }
  storage::Batch batch;
  batch.Put(kPlacementKey, std::move(value));
  splits->Remember(batch);
  return engine->Write(std::move(batch));
}

/// The shards that were here before, so that the journal can be replayed before the map is known.
Status LeaderlessReplicas::State::Recall() {
  COT_ASSIGN(const auto value, engine->Get(kPlacementKey));
  if (!value) return Ok();
  const auto corrupt = [] {
    return coterie::Fail(ErrorCode::kCorruptState, "which shards are in the cells");
  };
  std::string_view in = *value;
  if (in.empty() || in.front() != kPlacementFormat) return corrupt();
  in.remove_prefix(1);
  const auto version = GetVarint(in);
  if (!version) return corrupt();
  map_version = remembered_version = *version;
  while (!in.empty()) {
    const auto shard = GetVarint(in);
    const auto conflict = shard ? GetVarint(in) : std::nullopt;
    if (!conflict) return corrupt();
    Slot& slot = MakeSlot(ShardId(*shard), host.actor);
    slot.tables = *conflict == kOfTables;
    slot.conflict = static_cast<keyspace::Conflict>(slot.tables ? 0 : *conflict);
    slot.unsure = true;
    COT_TRY(OpenInStore(slot));
  }
  return Ok();
}

Task<void> LeaderlessReplicas::State::FollowMap() {
  std::uint64_t seen = 0;
  while (!standing_still) {
    const placement::ClusterMapPtr map = host.control.map();
    // After a start the control keyspace may know an older map than the one adopted before.
    if (map->version > seen && map->version >= map_version) {
      const Status followed = co_await Adopt(map);
      if (!followed) {
        Fail("following the cluster map", followed.error());
        co_return;
      }
      seen = map->version;
      continue;
    }
    co_await host.control.changed().Wait();
  }
}

std::vector<ShardId> LeaderlessReplicas::State::ShardsToExamine(const placement::ClusterMap& map) {
  std::vector<ShardId> examined;
  if (adopted != nullptr) {
    examined = placement::ChangedShards(*adopted, map);
  } else {
    for (const auto& [id, slot] : slots) examined.push_back(id);
    for (const auto& [name, keyspace] : map.keyspaces) {
      if (!IsLeaderless(keyspace)) continue;
      for (const placement::Shard& shard : keyspace.shards) examined.push_back(shard.id);
    }
  }
  for (const ShardId id : declined) {
    if (Takes(host, id, nullptr)) examined.push_back(id);
  }
  std::ranges::sort(examined);
  examined.erase(std::ranges::unique(examined).begin(), examined.end());
  stats.examined += examined.size();
  return examined;
}

Task<Status> LeaderlessReplicas::State::Adopt(placement::ClusterMapPtr map) {
  COT_CO_ASSIGN(const bool has_split, co_await splits->EndSplits(map));
  const std::vector<ShardId> examined = ShardsToExamine(*map);
  std::map<ShardId, Wanted> wanted;
  for (const ShardId id : examined) {
    declined.erase(id);
    const placement::Keyspace* const keyspace = map->KeyspaceOf(id);
    if (keyspace == nullptr || !IsLeaderless(*keyspace)) continue;
    const placement::Shard* const shard = keyspace->shards.Find(id);
    const auto replicas = ReplicasSeenBy(host.self, *shard);
    const auto self = std::ranges::find(replicas, host.self, &placement::ShardReplica::node);
    if (self == replicas.end()) continue;
    if (Takes(host, id, Find(id))) {
      wanted.emplace(id, Wanted{keyspace, shard, self->phase});
    } else {
      declined.insert(id);
    }
  }
  COT_CO_ASSIGN(const bool changed, co_await AdoptSlots(&examined, &wanted, map->version));
  const bool any_dropped = std::ranges::any_of(examined, [&](ShardId id) {
    return conflicts.contains(id) && map->FindShard(id) == nullptr;
  });
  if (any_dropped || adopted == nullptr) COT_CO_TRY(ForgetConflicts(*map));
  if (changed || has_split) {
    // A journal with mutations of shards that the engine does not know would be replayed in vain.
    if (!WriteBack()) co_return Ok();
    COT_CO_TRY(co_await FlushEngine());
  }
  map_version = map->version;
  if (adopted != nullptr) FollowDataCenters(*adopted, *map);
  adopted = map;
  may_report = true;
  if (wanted.empty()) co_return Ok();
  std::map<NodeId, std::vector<const Slot*>> shared;
  for (const auto& [id, want] : wanted) {
    Slot& slot = *Find(id);
    const bool is_new_half = !slot.placed && slot.parent != ShardId();
    PlaceForSplits(slot, host.self, *want.keyspace, *want.shard);
    slot.keyspace = want.keyspace->promise.name;  // a new name comes without a new epoch
    slot.replaced = RangeContains(want.shard->replaced, host.self);
    slot.acks.set_quorum_max(placement::QuorumMax(want.keyspace->promise, *want.shard));
    Place(*map, *want.keyspace, *want.shard);
    if (is_new_half) CountInheritedMutations(slot);
    for (const Remote& remote : slot.others) {
      LinkTo(remote.node).behind = true;
      shared[remote.node].push_back(&slot);
    }
    NoteDurable(slot);
    WatchReach(slot);
    COT_CO_TRY(splits->Start(slot, *want.keyspace, *want.shard));
  }
  WatchLinks();
  for (const auto& [node, of] : shared) {
    if (LinkTo(node).up) SendAccount(node, of, false);
  }
  co_return Ok();
}

// A node's rack changes with its data center, and no shard gets a new epoch for that.
void LeaderlessReplicas::State::FollowDataCenters(const placement::ClusterMap& before,
                                                  const placement::ClusterMap& after) {
  const auto follow = [this](NodeId node, const placement::NodeInfo* was,
                             const placement::NodeInfo* now) {
    if (was == nullptr || now == nullptr || was->data_center == now->data_center) return;
    for (auto& [id, slot] : slots) {
      if (!slot->acks.RenameDomain(node, RackOf(*now))) continue;
      WatchReach(*slot);
      Wake(*slot);
    }
  };
  placement::NodeMap::ForEachChange(before.nodes, after.nodes, follow);
}

Task<Result<bool>> LeaderlessReplicas::State::AdoptSlots(const std::vector<ShardId>* examined,
                                                         const std::map<ShardId, Wanted>* placed,
                                                         std::uint64_t version) {
  const std::map<ShardId, Wanted>& wanted = *placed;
  std::vector<ShardId> gone;
  std::vector<ShardId> anew;
  for (const ShardId id : *examined) {
    const Slot* const slot = Find(id);
    if (slot == nullptr) continue;
    const auto want = wanted.find(id);
    if (want == wanted.end()) {
      gone.push_back(id);
      continue;
    }
    if (want->second.phase != Phase::kJoining) continue;
    // What is here may be of an earlier stay, from which the others no longer keep what was removed
    // meanwhile; and the maps in between may have been missed.
    const bool unseen =
        slot->phase != Phase::kJoining || want->second.shard->epoch > slot->epoch + 1;
    if (slot->placed && !unseen) continue;
    (slot->placed ? gone : anew).push_back(id);
    NoteDrop(id);
  }
  for (const ShardId id : gone) Forget(id);
  bool changed = !gone.empty() || !anew.empty();
  // The journal has it before the engine can: a replay ends with an empty shard, too.
  if (changed) co_await host.journal.Flush();
  for (const ShardId id : anew) COT_CO_TRY(Reopen(*Find(id)));
  clock::Actor of_returned = host.actor;
  const bool returns = std::ranges::any_of(
      wanted, [&](const auto& each) { return left.contains(each.first) && !Find(each.first); });
  if (returns) {
    COT_CO_ASSIGN(of_returned, co_await ActorOfReturned());
  }
  for (const auto& [id, want] : wanted) {
    if (Find(id) != nullptr) continue;
    changed = true;
    Slot& slot = MakeSlot(id, left.contains(id) ? of_returned : host.actor);
    slot.conflict = want.keyspace->promise.conflict;
    slot.tables = keyspace::HoldsTables(want.keyspace->promise);
    slot.recovering = losing;
    COT_CO_TRY(StoreOf(slot).DropShard(id));  // left behind by a crash in the middle of this
    COT_CO_TRY(OpenInStore(slot));
  }
  if (changed || !wanted.empty()) COT_CO_TRY(Remember(version));
  for (const ShardId id : gone) {
    if (wanted.contains(id)) continue;
    COT_CO_TRY(store.DropShard(id));
    if (tables.HasShard(id)) COT_CO_TRY(tables.DropShard(id));
  }
  co_return changed;
}

void LeaderlessReplicas::State::NoteDrop(ShardId shard) {
  std::string drop(1, static_cast<char>(RecordKind::kDrop));
  PutVarint(drop, shard.value);
  host.journal.Append(drop);
}

/// A shard that comes back would learn its last counter from those who are up, and a dead one may
/// know of more: it is written to under a name that nobody has heard of.
Task<Result<clock::Actor>> LeaderlessReplicas::State::ActorOfReturned() {
  if (COT_LEADERLESS_MUTANT(kReuseDots)) co_return host.actor;
  COT_CO_ASSIGN(const clock::Actor actor, co_await host.next_actor());
  actors.insert(actor);
  co_return actor;
}

/// Begins the shard anew, without what is here.
Status LeaderlessReplicas::State::Reopen(Slot& slot) {
  COT_TRY(StoreOf(slot).DropShard(slot.id));
  COT_TRY(OpenInStore(slot));
  history.Drop(slot.id);
  slot.tracker = Tracker();
  slot.durable = {};
  slot.becoming_durable.reset();
  slot.stable = {};
  slot.joined = {};
  slot.lost = {};
  slot.loaded = {};
  slot.site.reset();
  return Ok();
}

void LeaderlessReplicas::State::Forget(ShardId shard) {
  Slot* slot = Find(shard);
  for (auto& [w, waiters] : slot->waiters) WakeUpTo(waiters, UINT64_MAX, false);
  if (slot->split_copy == nullptr) {
    world.log().Info("leaderless", "shard {} has left this node", shard.value);
  }
  if (slot->last > 0 || slot->actor != host.actor) left.insert(shard);
  // Answers that are under way are about the slot that goes.
  for (auto& [node, link] : links) {
    Flush(link);
    for (Link::InFlight& batch : link.in_flight)
      std::erase_if(batch.last, [&](const auto& each) { return each.first == shard; });
  }
  by_number[slot->number] = nullptr;
  slots.erase(shard);
  history.Drop(shard);
}

void LeaderlessReplicas::State::Place(const placement::ClusterMap& map,
                                      const placement::Keyspace& keyspace,
                                      const placement::Shard& shard) {
  Slot* slot = Find(shard.id);
  COT_ASSERT(slot != nullptr);
  if (slot->placed && slot->epoch == shard.epoch) return;
  const bool was_active = slot->placed && slot->phase == Phase::kActive && !slot->settling;
  slot->placed = true;
  slot->durability = keyspace.promise.durability;
  slot->epoch = shard.epoch;
  std::vector<Remote> others;
  std::vector<NodeId> nodes;
  std::vector<leaderless::Acknowledgements::Replica> counted;
  // W = 1 promises nothing that a read must meet, unless R is all.
  const keyspace::Promise& promise = keyspace.promise;
  const bool meets = promise.write > 1 || promise.read + promise.write > promise.replicas;
  slot->needs_all =
      slot->tables || promise.write > 1 || promise.conflict == keyspace::Conflict::kLww;
  bool one_leaves = false;
  const bool sited = keyspace::HasSites(promise);
  if (sited) BeginEpoch(*slot);
  for (const placement::ShardReplica& replica : ReplicasSeenBy(host.self, shard)) {
    const auto node = map.nodes.find(replica.node);
    std::string domain = node == map.nodes.end() ? "" : RackOf(node->second);
    if (COT_LEADERLESS_MUTANT(kCountFailureDomains)) domain.clear();
    const bool leaves = replica.phase == Phase::kLeaving && node != map.nodes.end();
    one_leaves |= leaves;
    // In a site each copy counts, and no other site's does.
    const bool has_a_say = !sited || placement::SameSite(map, replica.node, host.self);
    if (sited || slot->tables) domain.clear();  // Cassandra's consistency levels count replicas.
    const bool counts = replica.phase == Phase::kActive && has_a_say;
    counted.push_back({.node = replica.node,
                       .failure_domain = std::move(domain),
                       .counts = counts,
                       .leaves = leaves && meets && has_a_say,
                       .data_center = std::string(DataCenterOf(map, replica.node))});
    if (sited && counts && replica.node != host.self) slot->site->others.push_back(replica.node);
    if (replica.node == host.self) {
      if (replica.phase == Phase::kLeaving && slot->phase != Phase::kLeaving)
        slot->leaving_with = slot->tracker.applied();
      slot->phase = replica.phase;
      continue;
    }
    Remote* before = slot->Find(replica.node);
    Remote remote;
    if (before != nullptr) {
      remote = std::move(*before);
    } else {
      const Link& link = LinkTo(replica.node);
      remote.rewound_batch = link.number + (link.batch.empty() ? 0 : 1);
    }
    remote.node = replica.node;
    remote.phase = replica.phase;
    remote.target.reset();
    remote.reached = false;
    nodes.push_back(replica.node);
    others.push_back(std::move(remote));
  }
  slot->others = std::move(others);
  // After a restart it is not known whether it had settled.
  slot->settling = slot->phase == Phase::kActive && one_leaves && !was_active;
  slot->knowledge.SetOthers(nodes);
  slot->acks.SetReplicas(host.self, std::move(counted),
                         slot->durability == keyspace::Durability::kOneFsync);
  slot->reachable = slot->acks.domains();
  slot->fewer_since = world.Now();
  // A shard that came with a history: its own mutations of this incarnation are here.
  if (!slot->own_synced()) slot->acks.OwnUpTo(slot->last);
  Wake(*slot);
  Settle(*slot);
}

bool LeaderlessReplicas::State::IsDead(NodeId node) const {
  // A removed machine may keep its place in a shard for a while.
  if (!host.control.map()->nodes.contains(node)) return true;
  return host.detector.HealthOf(node).health == Health::kDead;
}

/// A joining replica may be counted when it has what every active one had after it learned of the
/// join: what came later was sent here, too. One that is dead cannot say; what it alone has comes
/// with it.
bool LeaderlessReplicas::State::HasEverything(const Slot& slot) const {
  bool from_one = false;
  for (const Remote& remote : slot.others) {
    if (remote.phase != Phase::kActive) continue;
    if (!remote.reached && !IsDead(remote.node)) return false;
    from_one |= remote.reached;
  }
  return from_one && HasFencedPredecessor(*host.control.map(), host.self, slot);
}

/// What was acknowledged before this replica was counted is with W of those who were counted then,
/// and nothing is taken under the older epoch by who has spoken of this one.
bool LeaderlessReplicas::State::HasSettled(const Slot& slot) const {
  return std::ranges::all_of(slot.others, [&](const Remote& remote) {
    return remote.phase == Phase::kJoining || remote.reached || IsDead(remote.node);
  });
}

/// A leaving replica may go when what it had when it stopped coordinating is elsewhere for good.
bool LeaderlessReplicas::State::HasHandedOver(const Slot& slot) const {
  bool to_one = false;
  for (const Remote& remote : slot.others) {
    if (remote.phase != Phase::kActive) continue;
    const auto* account = slot.knowledge.Of(remote.node);
    const bool has = account != nullptr && account->durable.Covers(slot.leaving_with);
    if (!has && !IsDead(remote.node)) return false;
    to_one |= has;
  }
  return to_one;
}

/// Conditional writes are decided in registers beside the cells, which move by themselves; the map
/// waits for one report of both.
bool LeaderlessReplicas::State::OthersFollowed(const Slot& slot) const {
  const bool has_registers = slot.tables || slot.conflict == keyspace::Conflict::kLww;
  if (!has_registers || slot.replaced || !host.has_followed) return true;
  const placement::ClusterMapPtr map = host.control.map();
  const placement::Shard* const shard = map->FindShard(slot.id);
  return shard != nullptr && shard->epoch == slot.epoch && host.has_followed(*shard);
}

/// An active one says that nothing rests on a removed machine's vote: of cells nothing does.
bool LeaderlessReplicas::State::IsAsked(const Slot& slot) const {
  const placement::ClusterMapPtr map = host.control.map();
  const placement::Shard* const shard = map->FindShard(slot.id);
  if (shard == nullptr || shard->epoch != slot.epoch) return false;
  const auto self = std::ranges::find(shard->replicas, host.self, &placement::ShardReplica::node);
  return self != shard->replicas.end() && !self->ready && placement::IsAsked(*map, *shard, *self);
}

void LeaderlessReplicas::State::ConsiderReports() {
  may_report = false;
  for (auto& [id, slot] : slots) {
    if (slot->phase == Phase::kActive && !slot->settling && !IsAsked(*slot)) continue;
    may_report = true;
    if (slot->settling && HasSettled(*slot)) slot->settling = false;  // those left out are dead
    if (!slot->placed || slot->reporting || slot->recovering) continue;
    const bool ready = (slot->phase == Phase::kJoining && HasEverything(*slot)) ||
                       (slot->phase == Phase::kLeaving && HasHandedOver(*slot)) ||
                       (slot->phase == Phase::kActive && IsAsked(*slot));
    if (ready && LeasesEnded(*slot) && OthersFollowed(*slot)) scope.Spawn(Report(id, slot->epoch));
  }
}

Task<void> LeaderlessReplicas::State::Report(ShardId shard, Epoch epoch) {
  SlotFlag reporting(*this, *Find(shard), &Slot::reporting);
  if (Find(shard)->tables && !Find(shard)->replaced && host.ask_followed) {
    const Result<bool> followed = co_await host.ask_followed(shard, epoch);
    if (!followed || !*followed) co_return;
  }
  co_await host.journal.Flush();
  const Instant deadline = world.Now() + kReportPatience;
  const Status reported = co_await host.control.ReportReplica(shard, epoch, host.self, deadline);
  if (!reported) {
    world.log().Warn("leaderless", "shard {}: reporting: {}", shard.value,
                     Describe(reported.error()));
  }
  // The next map follows, or the report is made again.
  co_await runtime::Sleep(world.executor(), options.account_interval);
}

}  // namespace coterie::node
