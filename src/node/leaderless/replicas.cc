#include "node/leaderless/replicas.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/assert.h"
#include "clock/wall_interval.h"
#include "keyspace/sites.h"
#include "model/cells/layout.h"
#include "model/cells/value.h"
#include "node/leaderless/mutants.h"
#include "node/leaderless/splits.h"
#include "node/leaderless/state.h"
#include "node/leaderless/table_service.h"
#include "node/quota/admission.h"
#include "node/quota/census.h"
#include "replication/leaderless/after.h"
#include "runtime/span.h"
#include "storage/write_stall.h"

namespace coterie::node {

namespace {
// A ticket names its mutation: slot 20 bits, W 4, counter 40.
constexpr std::uint32_t kCounterBits = 40;
constexpr std::uint32_t kWBits = 4;
constexpr std::uint32_t kWMax = (1u << kWBits) - 1;

/// The date is the median of many clocks: between two looks at them it goes on by one.
constexpr Duration kDateReadEvery = 1ms;

/// A write that waits looks so often whether W replicas can be reached at all.
constexpr Duration kLossCheck = 250ms;

struct Named {
  std::uint32_t slot;
  std::uint32_t w;
  std::uint64_t counter;
};

WriteTicket TicketOf(const Slot& slot, std::uint32_t w, std::uint64_t counter) {
  return {(std::uint64_t{slot.number} << kWBits | w) << kCounterBits | counter};
}

Named NamedBy(WriteTicket ticket) {
  const std::uint64_t high = ticket.number >> kCounterBits;
  return {static_cast<std::uint32_t>(high >> kWBits), static_cast<std::uint32_t>(high & kWMax),
          ticket.number & ((std::uint64_t{1} << kCounterBits) - 1)};
}

std::uint32_t DeclaredW(const placement::Keyspace& keyspace) {
  return std::clamp(keyspace.promise.write, 1u, kWMax);
}

/// Suspends until it is woken or the deadline comes. The waiters outlive it, or wake it first.
class Acknowledgement final : public runtime::Timer {
 public:
  Acknowledgement(runtime::Executor& executor, AckWaiters& waiters, std::uint64_t counter,
                  Instant deadline)
      : executor_(executor), waiters_(&waiters), counter_(counter), deadline_(deadline) {}
  ~Acknowledgement() { Withdraw(); }
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> awaiting) {
    resumer_.handle = awaiting;
    waiters_->emplace_hint(waiters_->end(), counter_, &resumer_);
    executor_.Arm(*this, deadline_);
  }
  /// Whether it was woken because the write is promised.
  bool await_resume() const noexcept { return resumer_.promised; }
  void Fire() override {
    if (resumer_.linked()) return;  // woken in this turn: the queued resumption follows
    Withdraw();
    resumer_.handle.resume();
  }

 private:
  // Whoever wakes it takes it out of the waiters, which may be gone when it resumes.
  void Withdraw() {
    if (resumer_.woken) return;
    const auto [first, last] = waiters_->equal_range(counter_);
    const auto mine =
        std::find_if(first, last, [&](auto& each) { return each.second == &resumer_; });
    if (mine != last) waiters_->erase(mine);
    resumer_.woken = true;
  }

  runtime::Executor& executor_;
  AckWaiters* waiters_;
  const std::uint64_t counter_;
  const Instant deadline_;
  AckWaiter resumer_;
};
}  // namespace

Remote* Slot::Find(NodeId node) {
  for (Remote& remote : others) {
    if (remote.node == node) return &remote;
  }
  return nullptr;
}

Status Slot::CheckQuorumSize(std::uint32_t replicas) const {
  if (replicas <= acks.quorum_max()) return Ok();
  return Fail(ErrorCode::kTooFewReplicas,
              fmt::format("a request for {} replicas of shard {} needs a node that was marked as "
                          "dead; start or remove that node",
                          replicas, id.value));
}

const WallInterval& LeaderlessReplicas::State::Turn() {
  const Instant now = world.Now();
  if (date_read_at && now == wall_at) return wall;
  const std::int64_t passed = (now - std::exchange(wall_at, now)).count();
  if (date_read_at && now - *date_read_at < kDateReadEvery) {
    wall.earliest_ns += passed;
    wall.latest_ns += passed;
  } else {
    date_read_at = now;
    wall = world.DateNow();
  }
  store.SetWallMs(clock::MiddleMs(wall));
  return wall;
}

Status LeaderlessReplicas::State::CheckRoom(const Slot& slot, std::uint32_t w) {
  COT_TRY(slot.CheckQuorumSize(w));
  if (IsLost(slot, w)) {
    return coterie::Fail(ErrorCode::kTooFewReplicas,
                         fmt::format("W = {}, and {} can be reached", w, slot.reachable));
  }
  if (slot.last - std::min(slot.last, slot.acks.Promised(w)) >= options.unacknowledged_max) {
    return coterie::Fail(ErrorCode::kOverloaded,
                         fmt::format("{} mutations of shard {} wait for W = {} replicas",
                                     options.unacknowledged_max, slot.id.value, w));
  }
  if (host.journal.waiting() > options.journal_waiting_bytes_max)
    return coterie::Fail(ErrorCode::kOverloaded, "the disk is behind with the journal");
  if (storage::StallOf(world) == storage::WriteStall::kStop) return storage::WriteStalled();
  return Ok();
}

Result<WriteTicket> LeaderlessReplicas::State::Write(const placement::Keyspace& keyspace,
                                                     const placement::Shard& shard,
                                                     const std::function<void(cells::Edit&)>& make,
                                                     clock::HybridTime time) {
  Slot* slot = Find(shard.id);
  if (slot == nullptr || slot->tables || !slot->active() || !Leads(*slot) || stopping ||
      damaged()) {
    return coterie::Fail(ErrorCode::kNotReplica,
                         fmt::format("shard {} is not active here", shard.id.value));
  }
  const bool decided = time != clock::HybridTime();
  const std::uint32_t w = WOf(*slot, DeclaredW(keyspace));
  COT_TRY(CheckRoom(*slot, w));
  Result<HybridTime> stamp = Stamp(*slot, time);
  if (!stamp) {
    ++stats.clock_writes;
    return std::unexpected(std::move(stamp.error()));
  }
  time = *stamp;
  const clock::Dot dot{slot->actor, slot->last + 1};
  leaderless::Mutation mutation;
  std::vector<std::string> hidden;
  {
    cells::Edit edit(store, slot->id, dot, time);
    make(edit);
    if (damaged()) {  // what was read here may be wrong
      edit.Cancel();
      return coterie::Fail(ErrorCode::kNotReplica, "the stored state of this node is damaged");
    }
    if (const Status refused = edit.refused(); !refused) {
      edit.Cancel();
      return std::unexpected(refused.error());
    }
    if (edit.empty()) return WriteTicket{};
    // What was decided elsewhere, for a time of its own, is carried out on a full disk, too.
    if (edit.adds() && !decided) {
      const std::string& name = keyspace.promise.name;
      if (const Status room = CheckMayAdd(world, host.admission, name); !room) {
        edit.Cancel();
        return std::unexpected(room.error());
      }
      if (host.admission != nullptr) host.admission->Count(name);
    }
    hidden = edit.hidden();
    mutation = edit.Take();
  }
  const WriteTicket ticket = Publish(*slot, mutation, w);
  if (!hidden.empty()) RemoveHidden(*slot, hidden, time);
  return ticket;
}

WriteTicket LeaderlessReplicas::State::Publish(Slot& slot, const leaderless::Mutation& mutation,
                                               std::uint32_t w) {
  VersionVector after;
  if (slot.site) after = slot.site->causes.Next(slot.tracker.applied());
  used = std::max(used, mutation.time);
  record.assign(1, static_cast<char>(RecordKind::kMutation));
  leaderless::Encode(mutation, after, record);
  const LogIndex position = host.journal.Append(record, !slot.own_synced());
  slot.tracker.Include(mutation.dot);
  if (slot.split_copy != nullptr) {
    for (const auto& cell : mutation.cells) slot.split_copy->NoteChange(cell.key);
  }
  Made(slot, mutation.dot.counter, std::string_view(record).substr(1), position);
  if (slot.acks.Promised(w) >= mutation.dot.counter) return WriteTicket{};
  return TicketOf(slot, w, mutation.dot.counter);
}

/// A mutation of our own is in the store and the journal: now the others.
void LeaderlessReplicas::State::Made(Slot& slot, std::uint64_t counter, std::string_view mutation,
                                     LogIndex position) {
  ++stats.written;
  slot.last = counter;
  history.Add(slot.id, {slot.actor, counter}, mutation);
  if (!slot.own_synced()) {
    slot.acks.OwnUpTo(counter);
  } else if (!slot.unsynced.empty() && slot.unsynced.back().first == position) {
    slot.unsynced.back().second = counter;
  } else {
    slot.unsynced.emplace_back(position, counter);
  }
  for (Remote& remote : slot.others) Offer(slot, remote, counter, mutation);
  EndTurnSoon();
}

void LeaderlessReplicas::State::Wake(Slot& slot) {
  for (auto& [w, waiters] : slot.waiters) {
    if (waiters.empty()) continue;
    WakeUpTo(waiters, slot.acks.Promised(w), true);
  }
}

void LeaderlessReplicas::State::WakeUpTo(AckWaiters& waiters, std::uint64_t counter,
                                         bool promised) {
  while (!waiters.empty() && waiters.begin()->first <= counter) {
    AckWaiter& waiter = *waiters.begin()->second;
    waiters.erase(waiters.begin());
    waiter.woken = true;
    waiter.promised = promised;
    world.executor().Post(waiter);
  }
}

void LeaderlessReplicas::State::OnDurable() {
  const LogIndex durable = host.journal.durable();
  for (auto& [id, slot] : slots) {
    bool moved = false;
    while (!slot->unsynced.empty() && slot->unsynced.front().first <= durable) {
      moved |= slot->acks.OwnUpTo(slot->unsynced.front().second);
      slot->unsynced.pop_front();
    }
    if (moved) Wake(*slot);
  }
  for (auto& [node, link] : links) {
    while (!link.deferred.empty() && link.deferred.front().first <= durable) {
      AddAnswer(link, link.deferred.front().second);
      link.deferred.pop_front();
    }
  }
}

LeaderlessReplicas::LeaderlessReplicas(std::unique_ptr<State> state)
    : state_(std::move(state)),
      census_(
          std::make_unique<Census>(state_->world, [this](ShardId shard) { return Count(shard); })),
      told_(state_->world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {}
LeaderlessReplicas::~LeaderlessReplicas() = default;

Task<Result<std::unique_ptr<LeaderlessReplicas>>> LeaderlessReplicas::Open(
    Host host, LeaderlessOptions options) {
  auto state = std::make_unique<State>(std::move(host), options);
  COT_CO_TRY(co_await state->Open());
  state->Serve();
  co_return std::unique_ptr<LeaderlessReplicas>(new LeaderlessReplicas(std::move(state)));
}

Task<void> LeaderlessReplicas::PrepareToStop(Instant deadline) {
  return state_->PrepareToStop(deadline);
}

bool LeaderlessReplicas::Serves(const placement::Shard& shard) const {
  const Slot* slot = state_->Find(shard.id);
  if (slot == nullptr) return false;
  // A shard of tables keeps its ID when it splits, so an older map may give it other keys.
  const bool stale =
      slot->tables && slot->range && shard.epoch != Epoch() && shard.epoch < slot->epoch;
  return !stale && slot->active() && state_->Leads(*slot) && !state_->stopping &&
         !state_->damaged();
}

std::optional<QuotaUse> LeaderlessReplicas::UseOf(ShardId shard) {
  if (const Slot* const slot = state_->Find(shard); slot != nullptr && slot->tables) {
    return QuotaUse{.bytes = state_->tables.ApproximateBytes(shard)};
  }
  return state_->store.HasShard(shard) ? census_->Of(shard) : std::nullopt;
}

Task<std::optional<QuotaUse>> LeaderlessReplicas::Count(ShardId shard) {
  constexpr std::size_t kPerStep = 500;
  cells::Store& store = state_->store;
  QuotaUse use;
  std::string from, scratch;
  for (std::size_t seen = kPerStep; seen == kPerStep;) {
    seen = 0;
    std::string next;
    const Slot* const slot = state_->Find(shard);
    if (slot == nullptr || !store.HasShard(shard)) co_return std::nullopt;
    const auto visit = [&](std::string_view key, std::string_view bytes) {
      const auto name = cells::ParseCellKey(key, scratch);
      const auto cell = crdt::Decode(bytes);
      const bool live = name && cell && cells::IsLive(slot->conflict, name->kind, *cell);
      if (live) use.bytes += key.size() + bytes.size();
      next = key;
      return ++seen < kPerStep;
    };
    if (!store.VisitCells(shard, from, "", visit)) co_return std::nullopt;
    from = next + '\0';
    co_await census_->Pace(seen);
  }
  use.keys = store.KeyCount(shard);
  co_return use;
}

cells::Store& LeaderlessReplicas::store() {
  state_->Turn();
  return state_->store;
}

Result<WriteTicket> LeaderlessReplicas::Write(const placement::Keyspace& keyspace,
                                              const placement::Shard& shard,
                                              const std::function<void(cells::Edit&)>& make) {
  return state_->Write(keyspace, shard, make);
}

Result<WriteTicket> LeaderlessReplicas::WriteAt(const placement::Keyspace& keyspace,
                                                const placement::Shard& shard,
                                                clock::HybridTime time,
                                                const std::function<void(cells::Edit&)>& make) {
  return state_->Write(keyspace, shard, make, time);
}

TableReplicas* LeaderlessReplicas::tables() { return state_->table_service.get(); }

bool LeaderlessReplicas::IsAcknowledged(WriteTicket ticket) const {
  return state_->IsAcknowledged(ticket);
}

Task<Status> LeaderlessReplicas::Acknowledged(WriteTicket ticket, Instant deadline) {
  return state_->Acknowledged(ticket, deadline);
}

bool LeaderlessReplicas::State::IsAcknowledged(WriteTicket ticket) const {
  if (ticket.number == 0) return true;
  const Named named = NamedBy(ticket);
  const Slot* slot = by_number[named.slot];
  return slot != nullptr && slot->acks.Promised(named.w) >= named.counter && Leads(*slot);
}

Task<Status> LeaderlessReplicas::State::Acknowledged(WriteTicket ticket, Instant deadline) {
  const Named named = NamedBy(ticket);
  return AwaitQuorum(named.slot, named.counter, {named.w}, deadline);
}

Task<Status> LeaderlessReplicas::State::AwaitQuorum(std::uint32_t slot_number,
                                                    std::uint64_t counter,
                                                    leaderless::Quorum quorum, Instant deadline) {
  if (counter == 0) co_return Ok();
  const Named named{slot_number, quorum.replicas, counter};
  Slot* slot = by_number[named.slot];
  if (slot != nullptr && slot->acks.Promised(quorum) >= counter && Leads(*slot)) co_return Ok();
  runtime::Waits* const waits = co_await runtime::CurrentWaits();
  const runtime::Span span(world.executor(), waits, "wait quorum");
  while (slot != nullptr) {
    // The map may have changed since: it was promised by those who counted then.
    const Instant until = std::min(deadline, world.Now() + kLossCheck);
    const bool promised =
        co_await Acknowledgement(world.executor(), slot->waiters[quorum], named.counter, until);
    slot = by_number[named.slot];
    if (promised && slot != nullptr && !Leads(*slot)) {
      // Whoever leads the site now may have begun without it.
      co_return FailUnknown(ErrorCode::kLeaderChanged, "another copy may lead the site by now");
    }
    if (promised) co_return Ok();
    if (slot == nullptr || world.Now() >= deadline || IsLost(*slot, named.w)) break;
  }
  if (slot == nullptr) {
    co_return FailUnknown(ErrorCode::kTooFewReplicas, "the shard has left this node");
  }
  if (slot->reachable < named.w) {
    co_return FailUnknown(ErrorCode::kTooFewReplicas,
                          fmt::format("W = {}, and {} can be reached", named.w, slot->reachable));
  }
  std::string who = fmt::format("here ({}) {}", ToText(slot->phase), slot->acks.Of(host.self));
  for (const Remote& remote : slot->others) {
    who += fmt::format(", node {} ({}) {} of {} sent", remote.node.value, ToText(remote.phase),
                       slot->acks.Of(remote.node), remote.sent);
  }
  co_return FailUnknown(
      ErrorCode::kTimedOut,
      fmt::format("the write waits for W = {}: mutation {} of shard {} in epoch "
                  "{}; safe are {}",
                  named.w, named.counter, slot->id.value, slot->epoch.value, who));
}

Task<Status> LeaderlessReplicas::Refresh(const placement::Keyspace& keyspace,
                                         const placement::Shard& shard, std::string key,
                                         std::uint32_t read, Instant deadline) {
  return keyspace::HasSites(keyspace.promise)
             ? state_->Vouch(shard.id, std::move(key), deadline)
             : state_->Refresh(shard.id, std::move(key), read, deadline);
}

Task<Status> LeaderlessReplicas::RefreshForWrite(ShardId shard, std::vector<std::string> keys,
                                                 std::uint32_t read, Instant deadline) {
  return state_->RefreshForWrite(shard, std::move(keys), read, deadline);
}

bool LeaderlessReplicas::HasWholeWrites(ShardId shard, std::string_view key) {
  return state_->HasWholeWrites(shard, key);
}

clock::HybridTime LeaderlessReplicas::StableTime(const placement::Shard& shard) const {
  const Slot* slot = state_->Find(shard.id);
  if (slot == nullptr || !slot->placed) return {};
  return slot->knowledge.StableTime(state_->TimeToTell());
}

void LeaderlessReplicas::RenewStableTime(ShardId shard) {
  Slot* const slot = state_->Find(shard);
  if (slot != nullptr && slot->placed) state_->Renew(*slot);
}

bool LeaderlessReplicas::IsQuiescent(ShardId shard) const {
  const Slot* const slot = state_->Find(shard);
  return slot != nullptr && !slot->others.empty() &&
         std::ranges::all_of(slot->others,
                             [&](const Remote& remote) { return state_->IsInStep(*slot, remote); });
}

NodeId LeaderlessReplicas::StableWaitsFor(const placement::Shard& shard) const {
  const Slot* slot = state_->Find(shard.id);
  return slot == nullptr || !slot->placed ? NodeId() : slot->knowledge.Slowest();
}

std::map<NodeId, clock::HybridTime> LeaderlessReplicas::HeardUntil(ShardId shard) const {
  std::map<NodeId, clock::HybridTime> heard;
  const Slot* slot = state_->Find(shard);
  if (slot == nullptr) return heard;
  for (const Remote& remote : slot->others)
    heard[remote.node] = slot->knowledge.HeardUntil(remote.node);
  return heard;
}

std::vector<LeaderlessReplicas::Lag> LeaderlessReplicas::lag(
    const placement::Keyspace& keyspace) const {
  std::map<NodeId, Lag> all;
  for (const auto& [id, slot] : state_->slots) {
    if (keyspace.shards.Find(id) == nullptr) continue;
    for (const Remote& remote : slot->others) {
      Lag& lag = all[remote.node];
      lag.node = remote.node;
      const std::uint64_t has = slot->acks.Of(remote.node);
      lag.mutations += slot->last - std::min(slot->last, has);
      lag.bytes += state_->history.BytesAfter(slot->id, slot->actor, has);
    }
  }
  std::vector<Lag> list;
  for (const auto& [node, lag] : all) list.push_back(lag);
  return list;
}

Task<Result<std::vector<ShardDigest>>> LeaderlessReplicas::Digests(
    const placement::Keyspace& keyspace, Instant deadline) {
  State::Where where;
  for (const placement::Shard& shard : keyspace.shards) {
    for (const placement::ShardReplica& replica : shard.replicas)
      where[replica.node].push_back(shard.id);
  }
  return state_->Digests(std::move(where), deadline);
}

LeaderlessReplicas::Stats LeaderlessReplicas::stats() const {
  Stats stats = state_->stats;
  for (const auto& [id, slot] : state_->slots) stats.tombstones += state_->store.tombstones(id);
  stats.history_bytes = state_->history.bytes();
  return stats;
}

std::vector<ShardId> LeaderlessReplicas::shards() const {
  std::vector<ShardId> all = state_->splits->Halves();
  for (const auto& [id, slot] : state_->slots) all.push_back(id);
  return all;
}

clock::VersionVector LeaderlessReplicas::stable(ShardId shard) const {
  const Slot* slot = state_->Find(shard);
  return slot == nullptr ? VersionVector() : slot->stable;
}

}  // namespace coterie::node
