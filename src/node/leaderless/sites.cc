#include <algorithm>

#include "node/leaderless/mutants.h"
#include "node/leaderless/state.h"
#include "replication/leaderless/after.h"
#include "replication/multi_leader/lease.h"

// Shards that each site orders by itself: who may write and be read here, and in which order
// mutations of other sites are taken. Who leads is decided in node/multi_leader/.
namespace coterie::node {

namespace {
constexpr Duration kOnItsWay = 10ms;  // what a mutation rests on may come by another connection
constexpr Duration kCoverPatience = 1s;
constexpr Duration kCoverPause = 20ms;
constexpr int kCoverLooks = 5;  // a millisecond each, before what is missing is asked for
constexpr std::uint64_t kLookedThrough = 64;  // mutations, for one read

std::uint32_t MajorityOf(const Slot& slot) {
  return static_cast<std::uint32_t>(slot.acks.domains() / 2 + 1);
}

/// Cells that were joined ahead of their mutations are effects without causes. Who is alone in its
/// site serves all the same.
bool IsWhole(const Slot& slot) {
  const VersionVector& applied = slot.tracker.applied();
  return slot.acks.domains() <= 1 || (applied.Covers(slot.joined) && !slot.loaded.Any(applied));
}
}  // namespace

// -- leading -------------------------------------------------------------------------------------

bool LeaderlessReplicas::State::LeadsSite(const Slot& slot) const {
  // It may have begun to compare cells before it led.
  return slot.site->serves && world.BootNow() < slot.site->until && IsWhole(slot);
}

/// How many must have a write before it is acknowledged.
std::uint32_t LeaderlessReplicas::State::WOf(const Slot& slot, std::uint32_t declared) {
  return slot.site ? MajorityOf(slot) : declared;
}

std::vector<SiteCopies::Copy> LeaderlessReplicas::copies() const {
  std::vector<SiteCopies::Copy> all;
  for (const auto& [id, slot] : state_->slots) {
    if (!slot->site) continue;
    const VersionVector& applied = slot->tracker.applied();
    const bool able = slot->active() && !state_->stopping && !state_->damaged() && IsWhole(*slot) &&
                      slot->site->outdated_by == NodeId();
    all.push_back({id, able, applied});
  }
  return all;
}

void LeaderlessReplicas::Lead(ShardId shard, Instant until) {
  Slot* const slot = state_->Find(shard);
  if (slot == nullptr || !slot->site) return;
  SiteCopy& site = *slot->site;
  const Instant now = state_->world.BootNow();
  if (now >= site.until || now >= until) {
    ++site.term;
    site.serves = false;
  }
  site.until = until;
  if (now < until && !site.serves && !slot->covering)
    state_->scope.Spawn(state_->BeginToLead(shard));
}

void LeaderlessReplicas::Fetch(ShardId shard, NodeId from) {
  const Slot* const slot = state_->Find(shard);
  if (slot != nullptr && !slot->repairing) state_->scope.Spawn(state_->CatchUp(shard, from));
}

bool LeaderlessReplicas::Remembers(ShardId shard) const {
  const Slot* const slot = state_->Find(shard);
  return slot != nullptr && slot->site && !slot->recovering;
}

bool LeaderlessReplicas::Leads(ShardId shard) const {
  const Slot* const slot = state_->Find(shard);
  return slot != nullptr && slot->site && slot->active() && state_->Leads(*slot);
}

/// The map names the copies anew.
void LeaderlessReplicas::State::BeginEpoch(Slot& slot) {
  if (!slot.site) slot.site = std::make_unique<SiteCopy>(slot.actor);
  slot.site->others.clear();
  slot.site->placed = world.BootNow();
  slot.site->outdated_by = {};  // it may have left; else it is noticed again
}

/// Copies that have a say change one by one, and a lease rests on those of its epoch: the next one
/// changes when it is over.
bool LeaderlessReplicas::State::LeasesEnded(const Slot& slot) const {
  return !slot.site || world.BootNow() >= slot.site->placed + multi_leader::kLeaseLength;
}

Task<void> LeaderlessReplicas::State::BeginToLead(ShardId id) {
  const std::uint64_t term = Find(id)->site->term;
  const bool covered = co_await Cover(id);
  Slot* const slot = Find(id);
  if (!covered || slot == nullptr || !slot->site || slot->site->term != term) co_return;
  slot->site->serves = true;
  world.log().Info("leaderless", "shard {}: this copy leads its site", id.value);
}

/// Comparing cells shows effects before their causes. A leader leaves it to another copy of its
/// site, and gives way to one that has done it.
bool LeaderlessReplicas::State::LeavesItToOthers(Slot& slot, NodeId from) {
  if (!slot.site || !Leads(slot) || slot.acks.domains() <= 1) return false;
  if (std::ranges::find(slot.site->others, from) != slot.site->others.end()) {
    slot.site->outdated_by = from;
    slot.site->until = {};
    world.log().Info("leaderless", "shard {}: node {} has compared cells, and leads next",
                     slot.id.value, from.value);
  }
  return true;
}

// -- reading -------------------------------------------------------------------------------------

/// What was acknowledged is on a majority.
void LeaderlessReplicas::State::NoteSafe(Slot& slot) {
  const std::uint64_t promised = slot.acks.Promised(MajorityOf(slot));
  if (promised > 0) slot.site->safe.Include({slot.actor, promised});
}

clock::VersionVector LeaderlessReplicas::Shown(ShardId shard) {
  Slot* const slot = state_->Find(shard);
  // A site's only copy shows what other sites wrote as soon as it has it (Vouch).
  if (slot == nullptr || !slot->site || slot->acks.domains() <= 1) {
    return state_->store.Applied(shard);
  }
  state_->NoteSafe(*slot);
  return slot->site->safe;
}

/// Answers when whoever leads the site next has what this copy shows of `key`.
Task<Status> LeaderlessReplicas::State::Vouch(ShardId id, std::string key, Instant deadline) {
  Slot* slot = Find(id);
  const auto leads = [&] { return slot != nullptr && slot->active() && Leads(*slot); };
  if (!leads()) co_return coterie::Fail(ErrorCode::kNotReplica, "another copy leads the site");
  NoteSafe(*slot);
  const bool alone = slot->acks.domains() <= 1 || COT_LEADERLESS_MUTANT(kShowWhatMayGo);
  if (alone || !Touched(*slot, slot->site->safe, key, kLookedThrough)) co_return Ok();
  const std::uint64_t begun = slot->site->rounds;  // a later one covers what is here now
  while (leads() && slot->site->covered <= begun) {
    if (world.Now() >= deadline) {
      co_return coterie::Fail(ErrorCode::kTooFewReplicas, "of the site's copies too few answered");
    }
    if (!slot->covering) scope.Spawn(CoverForReaders(id));
    co_await site_covered.WaitUntil(std::min(deadline, world.Now() + kCoverPatience));
    slot = Find(id);
  }
  if (leads()) co_return Ok();
  co_return coterie::Fail(ErrorCode::kNotReplica, "another copy leads the site by now");
}

Task<void> LeaderlessReplicas::State::CoverForReaders(ShardId id) {
  const bool covered = co_await Cover(id);
  if (!covered) co_await runtime::Sleep(world.executor(), kCoverPause);
  site_covered.NotifyAll();
}

struct LeaderlessReplicas::State::Covering {
  explicit Covering(runtime::Executor& executor) : changed(executor) {}
  std::size_t have = 0;
  std::size_t failed = 0;
  runtime::Notification changed;
};

/// Sees to it that a majority of the site's copies has what is here now. False: too few answered.
Task<bool> LeaderlessReplicas::State::Cover(ShardId id) {
  Slot* slot = Find(id);
  SlotFlag flag(*this, *slot, &Slot::covering);
  const std::uint32_t number = slot->number;
  const std::uint64_t round = ++slot->site->rounds;
  const VersionVector applied = slot->tracker.applied();
  const std::vector<NodeId> others = slot->site->others;
  const std::size_t needed = MajorityOf(*slot) - 1;
  const leaderless::CoverRequest request{id, slot->epoch, applied};
  Covering covering(world.executor());
  runtime::Scope asking;  // ends before what it refers to
  for (const NodeId node : others) asking.Spawn(AskToCover(&covering, node, request));
  if (slot->own_synced()) co_await host.journal.Flush();
  const Instant deadline = world.Now() + kCoverPatience;
  while (covering.have < needed) {
    if (covering.failed + needed > others.size()) co_return false;
    const bool in_time = co_await covering.changed.WaitUntil(deadline);
    if (!in_time) co_return false;
  }
  slot = Find(id);
  if (slot == nullptr || slot->number != number || !slot->site) co_return false;
  slot->site->safe.Join(applied);
  slot->site->covered = round;
  co_return true;
}

Task<void> LeaderlessReplicas::State::AskToCover(Covering* covering, NodeId node,
                                                 leaderless::CoverRequest request) {
  const Instant deadline = world.Now() + kCoverPatience;
  const auto answer = co_await Ask(node, std::move(request), deadline);
  ++(answer ? covering->have : covering->failed);
  covering->changed.NotifyAll();
}

Task<Result<std::string>> LeaderlessReplicas::State::AnswerCover(NodeId from,
                                                                 leaderless::CoverRequest request,
                                                                 Instant deadline) {
  for (int looks = 0;; ++looks) {
    COT_CO_ASSIGN(const Slot* const slot, SlotFor(request.shard, request.epoch));
    if (slot->tracker.applied().Covers(request.applied)) break;
    if (world.Now() >= deadline) co_return coterie::Fail(ErrorCode::kTimedOut);
    if (looks >= kCoverLooks && !slot->repairing) co_await CatchUp(request.shard, from);
    co_await runtime::Sleep(world.executor(), 1ms);
  }
  COT_CO_ASSIGN(const Slot* const slot, SlotFor(request.shard, request.epoch));
  if (slot->synced()) co_await host.journal.Flush();
  co_return std::string();
}

// -- causal order --------------------------------------------------------------------------------

/// A mutation of `maker` is kept until what it rests on is here.
void LeaderlessReplicas::State::WaitForCauses(Slot& slot, clock::Actor maker) {
  slot.site->waiting.emplace(maker, 0);
  if (!slot.awaiting) scope.Spawn(FetchCauses(slot.id, clock::NodeOf(maker)));
}

/// Whoever made something has what it rests on.
Task<void> LeaderlessReplicas::State::FetchCauses(ShardId id, NodeId from) {
  SlotFlag awaiting(*this, *Find(id), &Slot::awaiting);
  co_await runtime::Sleep(world.executor(), kOnItsWay);
  const Slot* const slot = Find(id);
  if (slot == nullptr || !slot->tracker.waits() || slot->repairing) co_return;
  co_await CatchUp(id, from);
}

/// Tells those whose mutations waited how far they have been taken.
void LeaderlessReplicas::State::TellWaiting(Slot& slot) {
  auto& waiting = slot.site->waiting;
  for (auto& [maker, told] : waiting) {
    const std::uint64_t applied = slot.tracker.applied().Get(maker);
    if (applied <= told) continue;
    told = applied;
    leaderless::Acks acks;
    acks.to = maker;
    acks.refused.push_back({leaderless::Refusal::kWaits, slot.id, slot.epoch, 0, applied});
    Answer(LinkTo(clock::NodeOf(maker)), std::move(acks), slot.synced());
  }
  if (!slot.tracker.waits()) waiting.clear();
}

/// What `there` lacks, each mutation behind those that it rests on.
void LeaderlessReplicas::State::AddInOrder(const Slot& slot, VersionVector there,
                                           std::size_t bytes_max, leaderless::DotsReply& reply) {
  std::size_t bytes = 0;
  for (bool moved = true; moved && !reply.more;) {
    moved = false;
    for (const auto& [actor, counter] : reply.applied.entries()) {
      const std::uint64_t after = there.Get(actor);
      if (counter <= after || !history.Holds(slot.id, actor, after)) continue;
      history.Visit(slot.id, actor, after, [&](std::uint64_t number, std::string_view mutation) {
        if (!there.Covers(leaderless::AfterOf(mutation))) return false;
        reply.more = bytes >= bytes_max;
        if (reply.more) return false;
        bytes += mutation.size();
        reply.mutations.emplace_back(mutation);
        there.Include({actor, number});
        moved = true;
        return true;
      });
    }
  }
  // What is missing still has come here by comparing cells, or is no longer kept.
  reply.beyond = !reply.more && !there.Covers(reply.applied);
}

}  // namespace coterie::node
