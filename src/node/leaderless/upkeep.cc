#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/leaderless/mutants.h"
#include "node/leaderless/state.h"

// What happens by the clock: links, accounts, expiry, purging, writing back, scrubbing.
namespace coterie::node {

namespace {
constexpr Duration kTick = 100ms;
constexpr Duration kExpiryInterval = 250ms;
constexpr Duration kExpiryReadTimeout = 5s;
constexpr std::size_t kExpiredAtOnce = 64;
constexpr std::size_t kPurgedAtOnce = 1000;
constexpr Duration kWriteBackTick = 100ms;
constexpr Duration kWriteBackPause = 1s;  // at least, between two
// Steps of about a millisecond: requests are answered between them.
constexpr std::size_t kWrittenAtOnce = 256;
constexpr Duration kWritePause = 2ms;
constexpr Duration kScrubPatience = 600s;
}  // namespace

void LeaderlessReplicas::State::Fail(std::string_view doing, const Error& error) {
  const std::string what = fmt::format("leaderless cells: {} failed: {}", doing, Describe(error));
  if (error.code != ErrorCode::kCorruptState && error.code != ErrorCode::kIo)
    return world.Crash(what);
  if (std::exchange(standing_still, true)) return;
  world.Raise(ConditionKind::kStateDamaged, "leaderless", Describe(error));
  world.log().Error("leaderless", "{}; the replicas of this node have stopped", what);
  for (auto& [id, slot] : slots) slot->placed = false;
}

Task<void> LeaderlessReplicas::State::Tick() {
  for (;;) {
    co_await runtime::Sleep(world.executor(), kTick);
    if (const Status sound = store.failure(); !sound) Fail("reading", sound.error());
    if (const Status sound = tables.failure(); !sound) Fail("reading", sound.error());
    WatchLinks();
    ConsiderReports();
    for (auto& [id, slot] : slots) {
      if (slot->purging) Purge(*slot);
    }
  }
}

Task<void> LeaderlessReplicas::State::AccountLoop() {
  for (;;) {
    co_await runtime::Sleep(world.executor(), options.account_interval);
    SendAccounts();
    if (host.lane == 0) WatchClocks();
    for (auto& [id, slot] : slots) {
      if (!slot->placed) continue;
      Settle(*slot);
      slot->purging = true;
    }
  }
}

/// Some of what may go; more of it soon, as long as any goes.
void LeaderlessReplicas::State::Purge(Slot& slot) {
  slot.purging = false;
  const std::uint64_t before = store.tombstones(slot.id);
  const bool whole = slot.placed && slot.phase != placement::Phase::kJoining && !slot.recovering;
  if (!whole || before == 0) return;
  const auto more = store.Purge(slot.id, slot.stable, kPurgedAtOnce);
  if (!more) return Fail("purging", more.error());
  slot.purging = *more && store.tombstones(slot.id) < before;
}

Task<void> LeaderlessReplicas::State::ExpiryLoop() {
  for (;;) {
    co_await runtime::Sleep(world.executor(), kExpiryInterval);
    Turn();
    if (!world.date().settled()) continue;
    for (auto& [id, slot] : slots) {
      if (host.control.IsBeingRestored(slot->keyspace)) continue;
      if (slot->active() && !slot->tables && !stopping) Expire(*slot);
    }
  }
}

/// Removes what has expired. Readers do not see it any more, so there is no hurry; one replica does
/// it, so that the others need not make the same mutation.
void LeaderlessReplicas::State::Expire(Slot& slot) {
  Turn();
  std::vector<NodeId> active{host.self};
  for (const Remote& remote : slot.others) {
    if (remote.phase == placement::Phase::kActive) active.push_back(remote.node);
  }
  std::ranges::sort(active);
  std::vector<std::string> keys = store.Expired(slot.id, kExpiredAtOnce);
  std::erase_if(keys, [&](const std::string& key) {
    return !IsDueHere(slot, key, active[placement::KeyHash(key) % active.size()] == host.self);
  });
  if (keys.empty()) return;
  const placement::ClusterMapPtr map = host.control.map();
  const placement::Keyspace* const declared = map->Find(slot.keyspace);
  if (declared == nullptr) return;
  const keyspace::Promise& promise = declared->promise;
  const bool overlap = promise.read > 1 && promise.read + promise.write > promise.replicas;
  if (!overlap || slot.site || COT_LEADERLESS_MUTANT(kExpireWithoutReading)) {
    for (const std::string& key : keys) ExpireKey(slot, key);
  } else if (!slot.expiring) {
    scope.Spawn(ExpireAfterReading(slot.id, std::move(keys), promise.read));
  }
}

bool LeaderlessReplicas::State::IsDueHere(const Slot& slot, const std::string& key, bool owned) {
  const cells::Store::Leaving leaving = store.LeavingOf(slot.id, key);
  // Whoever hid an object removes it, and knows what it had seen.
  const bool mine = owned && !leaving.hidden;
  const Duration patience = leaving.parts ? options.removal_patience : options.expiry_patience;
  const auto patience_ms = static_cast<std::uint64_t>(patience / std::chrono::milliseconds(1));
  return mine || store.wall_ms() >= leaving.since_ms + patience_ms;
}

// A replica that missed an acknowledged PERSIST or EXPIRE would otherwise delete a live key.
Task<void> LeaderlessReplicas::State::ExpireAfterReading(ShardId id, std::vector<std::string> keys,
                                                         std::uint32_t read) {
  if (Find(id) == nullptr) co_return;
  const SlotFlag expiring(*this, *Find(id), &Slot::expiring);
  const Status refreshed =
      co_await RefreshForWrite(id, keys, read, world.Now() + kExpiryReadTimeout);
  Slot* const slot = Find(id);
  if (!refreshed || slot == nullptr || !slot->active() || stopping) co_return;
  Turn();
  for (const std::string& key : keys) {
    if (store.TypeOf(id, key) == cells::ObjectType::kNone) ExpireKey(*slot, key);
  }
}

void LeaderlessReplicas::State::ExpireKey(Slot& slot, const std::string& key) {
  if (store.LeavingOf(slot.id, key).parts)
    return RemoveInParts({slot.id, key, std::nullopt, {}, {}});
  placement::Keyspace keyspace;
  keyspace.promise.write = 1;
  placement::Shard shard;
  shard.id = slot.id;
  // What nobody here has seen is not what has expired: a later string must not lose against this.
  clock::HybridTime time;
  if (slot.conflict == keyspace::Conflict::kLww)
    time = store.AssignedAt(slot.id, key).value_or(time);
  // If it is refused it is tried again.
  (void)Write(keyspace, shard, [&](cells::Edit& edit) { edit.RemoveExpired(key); }, time);
}

bool LeaderlessReplicas::State::WriteBack() {
  // Not the last position: what the journal has not on disk may be lost, and its positions given
  // out again.
  Status written = WriteConflicts(host.journal.durable());
  // The position that the cells record vouches for the tables too.
  if (written) written = tables.WriteBack();
  if (written) written = store.WriteBack(host.journal.durable());
  if (!written) Fail("writing back", written.error());
  return written.has_value();
}

Task<Status> LeaderlessReplicas::State::FlushEngine() {
  while (flushing) co_await flushed.Wait();
  flushing = true;
  const Status done = co_await engine->Flush();
  flushing = false;
  flushed.NotifyAll();
  co_return done;
}

Task<void> LeaderlessReplicas::State::WriteBackLoop() {
  Instant last = world.Now();
  for (;;) {
    co_await runtime::Sleep(world.executor(), kWriteBackTick);
    const Duration since = world.Now() - last;
    const bool wanted = store.WantsWriteBack() && since >= kWriteBackPause;
    const bool long_journal =
        host.journal.bytes() >= options.journal_bytes_max || host.journal.HoldsOldLog();
    if (!wanted && !long_journal && since < options.write_back_interval) continue;
    last = world.Now();
    Status written = WriteConflicts(host.journal.durable());
    if (written) written = tables.WriteBack();
    if (!written) {
      Fail("writing back", written.error());
      co_return;
    }
    store.BeginWriteBack(host.journal.durable());
    for (bool more = true; more;) {
      const Result<bool> step = store.ContinueWriteBack(kWrittenAtOnce);
      if (!step) {
        Fail("writing back", step.error());
        co_return;
      }
      more = *step;
      if (more) co_await runtime::Sleep(world.executor(), kWritePause);
    }
    if (!long_journal) continue;
    const LogIndex position = store.journal_position();
    const Status done = co_await FlushEngine();
    if (!done) {
      Fail("flushing", done.error());
      co_return;
    }
    host.journal.Trim(position);
  }
}

/// Compares a whole shard with one of its other replicas now and then: disks forget, too.
Task<void> LeaderlessReplicas::State::ScrubLoop() {
  ShardId next;
  for (std::uint64_t round = 0;; ++round) {
    co_await runtime::Sleep(world.executor(), options.scrub_interval);
    auto at = slots.lower_bound(next);
    if (at == slots.end()) at = slots.begin();
    if (at == slots.end()) continue;
    Slot& slot = *at->second;
    next = slot.id + 1;
    const std::vector<NodeId> others = Others(slot);
    // Of sites that order their own writes cells may not come ahead of their mutations.
    if (!slot.active() || slot.repairing || slot.site || others.empty()) continue;
    SlotFlag repairing(*this, slot, &Slot::repairing);
    const NodeId with = others[round % others.size()];
    const ShardId id = slot.id;
    const std::uint64_t before = stats.reconciled;
    const Instant deadline = world.Now() + kScrubPatience;
    const Status done = co_await Reconcile(id, with, {"", ""}, true, nullptr, deadline);
    if (!done || stats.reconciled != before) {
      world.log().Info("leaderless", "shard {}: compared with node {}: {}", id.value, with.value,
                       done ? fmt::format("{} cells differed", stats.reconciled - before)
                            : Describe(done.error()));
    }
  }
}

}  // namespace coterie::node
