#include <algorithm>
#include <map>
#include <utility>

#include "node/leaderless/state.h"
#include "resilience/backoff.h"

// What replicas tell each other of what they know, and how one that lacks something gets it.
namespace coterie::node {

namespace {
constexpr std::size_t kAccountShardsMax = 1024;  // in one frame
constexpr int kRepairsMax = 64;                  // at once
constexpr int kReconciliationsMax = 4;           // of them
constexpr Duration kPullPatience = 5s;

class Counted {
 public:
  explicit Counted(int& count) : count_(count) { ++count_; }
  ~Counted() { --count_; }
  Counted(const Counted&) = delete;
  Counted& operator=(const Counted&) = delete;

 private:
  int& count_;
};
}  // namespace

/// What was applied here some time ago is durable when the journal has come so far.
void LeaderlessReplicas::State::NoteDurable(Slot& slot) {
  const LogIndex durable = host.journal.durable();
  if (slot.becoming_durable && slot.becoming_durable->first <= durable) {
    slot.durable.Join(slot.becoming_durable->second);
    slot.becoming_durable.reset();
  }
  if (host.journal.last() <= durable) {
    slot.durable.Join(slot.tracker.applied());
  } else if (!slot.becoming_durable) {
    slot.becoming_durable.emplace(host.journal.last(), slot.tracker.applied());
  }
}

// Such an account was sent after all mutations that are here, so the stable time has passed them.
bool LeaderlessReplicas::State::IsInStep(const Slot& slot, const Remote& remote) const {
  if (adopted == nullptr || !adopted->large || slot.site || world.Now() < slot.renewed_until) {
    return false;
  }
  if (slot.Awaits(slot.joined)) return false;  // NoteLost needs recent accounts
  const auto* const account = slot.knowledge.Of(remote.node);
  const VersionVector& applied = slot.tracker.applied();
  return remote.reached && account != nullptr && account->epoch == slot.epoch &&
         account->time != HybridTime() && account->applied == applied &&
         account->durable.Covers(applied) && slot.durable.Covers(applied);
}

void LeaderlessReplicas::State::Renew(Slot& slot) {
  if (adopted == nullptr || !adopted->large) return;
  const Instant now = world.Now();
  if (std::exchange(slot.renewed_until, now + (2 * options.account_interval)) <= now) {
    SendAccountsOf(slot);
  }
}

void LeaderlessReplicas::State::SendAccounts() {
  std::map<NodeId, std::vector<const Slot*>> due;
  for (auto& [id, slot] : slots) {
    NoteDurable(*slot);
    if (!slot->placed) continue;
    NoteLost(*slot);
    for (const Remote& remote : slot->others) {
      if (!IsInStep(*slot, remote)) due[remote.node].push_back(slot.get());
    }
  }
  for (const auto& [node, of] : due) {
    if (LinkTo(node).up) SendAccount(node, of, false);
  }
}

void LeaderlessReplicas::State::SendAccountsOf(Slot& slot) {
  NoteDurable(slot);
  for (const Remote& remote : slot.others) {
    if (LinkTo(remote.node).up) SendAccount(remote.node, {&slot}, false);
  }
}

void LeaderlessReplicas::State::SendAccount(Link& link) {
  std::vector<const Slot*> shared;
  for (auto& [id, slot] : slots) {
    if (slot->placed && slot->Find(link.node) != nullptr) shared.push_back(slot.get());
  }
  SendAccount(link.node, shared, false);
}

void LeaderlessReplicas::State::SendAccount(NodeId to, const std::vector<const Slot*>& of,
                                            bool is_reply) {
  if (of.empty()) return;
  leaderless::Account account{.from = host.actor, .time = TimeToTell(), .is_reply = is_reply};
  for (const Slot* const slot : of) {
    account.shards.push_back({slot->id, slot->epoch, slot->tracker.applied(), slot->durable});
    if (account.shards.size() < kAccountShardsMax && slot != of.back()) continue;
    host.transport.Send(to, FrameType::kMutationAcks, leaderless::Encode(account));
    account.shards.clear();
  }
  stats.accounts += of.size();
}

void LeaderlessReplicas::State::OnAccount(NodeId from, const leaderless::Account& account) {
  // A time that is far ahead promises nothing: once it is right again, it stamps earlier ones.
  const bool believed = clock.Observe(account.time, Turn()).has_value();
  const HybridTime time = believed ? account.time : HybridTime();
  std::vector<const Slot*> replies;
  for (const leaderless::Account::OfShard& of : account.shards) {
    Slot* slot = Find(of.shard);
    Remote* remote = slot == nullptr || !slot->placed ? nullptr : slot->Find(from);
    if (remote == nullptr) continue;
    // It may have missed its own removal, and still have data whose tombstones are purged.
    if (remote->phase == placement::Phase::kJoining && of.epoch < slot->epoch) continue;
    Hear(from, *slot, *remote, time, of, account.from);
    // Otherwise the next periodic account is the reply.
    if (!account.is_reply && slot->placed && IsInStep(*slot, *remote)) replies.push_back(slot);
  }
  SendAccount(from, replies, true);
  Link& link = LinkTo(from);
  if (link.behind) Pump(link);
}

void LeaderlessReplicas::State::Hear(NodeId from, Slot& slot, Remote& remote, HybridTime time,
                                     const leaderless::Account::OfShard& of, clock::Actor process) {
  // A shard that comes back to this node learns its own earlier mutations from the others first.
  if (slot.phase == placement::Phase::kActive && of.applied.Get(slot.actor) > slot.last) {
    // What this process wrote would be taken for what is known already, and lost without a word.
    Fail("writing", {ErrorCode::kForeignData, Outcome::kNotApplied,
                     "others have writes of this node that it has not: its data directory was "
                     "replaced by an older one"});
    return;
  }
  slot.knowledge.Hear(from, {of.epoch, time, of.applied, of.durable}, slot.tracker.applied());
  const VersionVector& counted = slot.synced() ? of.durable : of.applied;
  if (std::exchange(remote.accounts_from, process) != process) {
    // Another process: what an earlier one acknowledged counts no longer, should it be forgotten.
    slot.acks.Restart(from, counted.Get(slot.actor));
    remote.sent = std::min(remote.sent, slot.acks.Of(from));
  }
  remote.sent = std::max(remote.sent, of.applied.Get(slot.actor));
  if (slot.acks.UpTo(from, counted.Get(slot.actor))) Wake(slot);
  if (of.epoch >= slot.epoch && !remote.reached && !remote.target) remote.target = of.applied;
  // What it had an account ago and is not here is not just on its way.
  const bool lacking = !slot.tracker.applied().Covers(remote.heard);
  remote.heard = of.applied;
  if (lacking && !slot.repairing && !slot.frozen && repairs < kRepairsMax)
    scope.Spawn(CatchUp(slot.id, from));
  Settle(slot);
}

/// What follows when this replica, or what is known of the others, has moved.
void LeaderlessReplicas::State::Settle(Slot& slot) {
  slot.knowledge.Advance(slot.tracker.applied());
  for (Remote& remote : slot.others) {
    if (!remote.target || !slot.tracker.applied().Covers(*remote.target)) continue;
    remote.target.reset();
    remote.reached = true;
  }
  if (slot.settling && HasSettled(slot)) slot.settling = false;
  if (slot.unsure && std::ranges::all_of(slot.others, &Remote::reached)) {
    slot.unsure = false;
    slot.loaded = {};
  }
  slot.stable = slot.knowledge.Stable(slot.durable);
  history.Trim(slot.id, slot.stable);
}

/// Gets what `from` has and this replica lacks: one by one as far as it still has them so, the rest
/// by comparing cells.
Task<void> LeaderlessReplicas::State::CatchUp(ShardId id, NodeId from) {
  SlotFlag repairing(*this, *Find(id), &Slot::repairing);
  const Counted counted(repairs);
  auto pulled = co_await PullDots(id, from, nullptr);
  if (!pulled) {
    world.log().Debug("leaderless", "shard {}: asking node {}: {}", id.value, from.value,
                      Describe(pulled.error()));
    co_return;
  }
  Slot* const slot = Find(id);
  if (slot == nullptr) co_return;
  if (*pulled && slot->site && slot->site->outdated_by == from) slot->site->outdated_by = {};
  if (*pulled || LeavesItToOthers(*slot, from)) co_return;
  for (resilience::Backoff backoff(resilience::kRoutingRetry);
       reconciliations >= kReconciliationsMax;)
    co_await runtime::Sleep(world.executor(), backoff.Next());
  const Counted reconciling(reconciliations);
  const Status reconciled = co_await TakeCells(id, from);
  if (!reconciled) {
    world.log().Warn("leaderless", "shard {}: reconciling with node {}: {}", id.value, from.value,
                     Describe(reconciled.error()));
    co_return;
  }
  world.log().Info("leaderless", "shard {}: reconciled with node {}", id.value, from.value);
  if (Slot* const now = Find(id); now != nullptr && now->site) now->site->outdated_by = {};
}

/// False: it lacks the mutations themselves.
Task<Result<bool>> LeaderlessReplicas::State::PullDots(ShardId id, NodeId from,
                                                       VersionVector* theirs) {
  for (;;) {
    Slot* slot = Find(id);
    if (slot == nullptr) co_return true;
    leaderless::DotsRequest request{id, slot->epoch, slot->tracker.applied()};
    const Instant deadline = world.Now() + kPullPatience;
    COT_CO_ASSIGN(const std::string bytes, co_await Ask(from, std::move(request), deadline));
    const auto reply = leaderless::DecodeDotsReply(bytes);
    if (!reply) co_return coterie::Fail(ErrorCode::kMalformed, "an answer of mutations");
    if (theirs != nullptr) *std::exchange(theirs, nullptr) = reply->applied;
    slot = Find(id);
    if (slot == nullptr) co_return true;
    bool moved = false;
    for (const std::string& mutation : reply->mutations) {
      const Taken taken = TakePulled(*slot, mutation);
      if (taken == Taken::kMalformed) {
        co_return coterie::Fail(ErrorCode::kMalformed, "a mutation");
      }
      if (taken == Taken::kTooFarAhead) co_return true;  // it is asked for again, later
      moved |= taken == Taken::kApplied;
    }
    Settle(*slot);
    if (reply->beyond && !reply->more) co_return false;
    if (!reply->more || !moved) co_return true;
  }
}

}  // namespace coterie::node
