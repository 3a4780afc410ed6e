#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "node/leaderless/mutants.h"
#include "node/leaderless/state.h"
#include "node/leaderless/table_service.h"

// What happens by the clock: links, accounts, expiry, purging, writing back.
namespace coterie::node {

namespace {
constexpr Duration kTick = 100ms;
/// In a large cluster the peers' clocks are compared once in so many rounds of accounts.
constexpr std::uint64_t kLargeClockRounds = 60;
constexpr Duration kExpiryInterval = 250ms;
constexpr Duration kExpiryReadTimeout = 5s;
/// While keys that other replicas remove are first in line.
constexpr Duration kExpiryBacklogInterval = 25ms;
constexpr Knob kExpiredAtOnce("leaderless_expired_keys", 256, 16);
constexpr Knob kPurgedAtOnce("leaderless_purged_cells", 1000, 16);
constexpr Duration kWriteBackTick = 100ms;
constexpr Duration kWriteBackPause = 1s;  // at least, between two
// Steps of about a millisecond: requests are answered between them.
constexpr std::size_t kWrittenAtOnce = 256;
constexpr Duration kWritePause = 2ms;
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
    if (may_report) ConsiderReports();
  }
}

Task<void> LeaderlessReplicas::State::AccountLoop() {
  for (std::uint64_t round = 0;; ++round) {
    co_await runtime::Sleep(world.executor(), options.account_interval);
    SendAccounts();
    const bool large = adopted != nullptr && adopted->large;
    if (host.lane == 0 && (!large || round % kLargeClockRounds == 0)) WatchClocks();
    for (auto& [id, slot] : slots) {
      if (!slot->placed) continue;
      Settle(*slot);
      slot->purging = store.tombstones(id) > 0;
      if (slot->purging) purge_wanted.NotifyAll();
    }
  }
}

// The write-back is no job: it frees memory and the journal, which clients wait for.
void LeaderlessReplicas::State::StartJobs() {
  using enum runtime::JobKind;
  scope.Spawn(runtime::RunJob(
      &world, {.kind = kExpiry, .subject = "leaderless keys"}, [this] { return ExpiryStep(); },
      kExpiryInterval));
  scope.Spawn(runtime::RunJob(&world, {.kind = kPurge, .subject = "leaderless tombstones"},
                              [this] { return PurgeStep(); }));
  scope.Spawn(runtime::RunJob(&world, {.kind = kPurge, .subject = "leaderless large objects"},
                              [this] { return RemovalStep(); }));
  scope.Spawn(runtime::RunJob(&world, {.kind = kPurge, .subject = "CQL tables"},
                              [this] { return table_service->SweepStep(); }));
  scope.Spawn(table_service->StatisticsLoop());
  scope.Spawn(ScrubLoop());
}

Task<Result<runtime::JobStep>> LeaderlessReplicas::State::PurgeStep() {
  const auto is_purging = [](const auto& one) { return one.second->purging; };
  auto at = std::find_if(slots.upper_bound(last_purged), slots.end(), is_purging);
  if (at == slots.end()) at = std::ranges::find_if(slots, is_purging);
  runtime::JobProgress progress;
  if (at != slots.end()) {
    last_purged = at->first;
    const std::uint64_t before = store.tombstones(last_purged);
    Purge(*at->second);
    progress.done = before - store.tombstones(last_purged);
  }
  for (const auto& [id, slot] : slots) progress.backlog += store.tombstones(id);
  if (at != slots.end()) co_return runtime::JobStep::Continue(std::move(progress));
  co_return runtime::JobStep::IdleUntil(purge_wanted, Duration::zero(), std::move(progress));
}

/// Some of what may go; more of it soon, as long as any goes.
void LeaderlessReplicas::State::Purge(Slot& slot) {
  slot.purging = false;
  const std::uint64_t before = store.tombstones(slot.id);
  const bool whole = slot.placed && slot.phase != placement::Phase::kJoining && !slot.recovering;
  if (!whole || before == 0 || slot.split_copy != nullptr) return;
  const auto more = store.Purge(slot.id, slot.stable, kPurgedAtOnce.value());
  if (!more) return Fail("purging", more.error());
  slot.purging = *more && store.tombstones(slot.id) < before;
}

Task<Result<runtime::JobStep>> LeaderlessReplicas::State::ExpiryStep() {
  Turn();
  // Expiry must not use up the room in the journal that clients' writes need.
  const bool may = world.date().settled() && !stopping &&
                   host.journal.waiting() <= options.journal_waiting_bytes_max / 2;
  runtime::JobProgress progress;
  for (auto& [id, slot] : slots) {
    if (!may || !slot->active() || slot->tables || host.control.IsBeingRestored(slot->keyspace))
      continue;
    // Behind a full batch there are at least as many more, for all that is known.
    if (Expire(*slot) == kExpiredAtOnce.value()) progress.backlog += kExpiredAtOnce.value();
  }
  progress.done = std::exchange(expired_keys, 0);
  if (progress.backlog == 0)
    co_return runtime::JobStep::IdleFor(kExpiryInterval, std::move(progress));
  if (progress.done > 0) co_return runtime::JobStep::Continue(std::move(progress));
  co_return runtime::JobStep::IdleUntil(expired_after_reading, Duration::zero(),
                                        std::move(progress), kExpiryBacklogInterval);
}

/// Removes what has expired. Readers do not see it any more, so there is no hurry; one replica does
/// it, so that the others need not make the same mutation.
std::size_t LeaderlessReplicas::State::Expire(Slot& slot) {
  Turn();
  std::vector<NodeId> active{host.self};
  for (const Remote& remote : slot.others) {
    if (remote.phase == placement::Phase::kActive) active.push_back(remote.node);
  }
  std::ranges::sort(active);
  std::vector<std::string> keys = store.Expired(slot.id, kExpiredAtOnce.value());
  const std::size_t found = keys.size();
  std::erase_if(keys, [&](const std::string& key) {
    return !IsDueHere(slot, key, active[placement::KeyHash(key) % active.size()] == host.self);
  });
  if (keys.empty()) return found;
  const placement::ClusterMapPtr map = host.control.map();
  const placement::Keyspace* const declared = map->Find(slot.keyspace);
  if (declared == nullptr) return 0;
  const keyspace::Promise& promise = declared->promise;
  const bool overlap = promise.read > 1 && promise.read + promise.write > promise.replicas;
  if (!overlap || slot.site || COT_LEADERLESS_MUTANT(kExpireWithoutReading)) {
    for (const std::string& key : keys) ExpireKey(slot, key);
  } else if (!slot.expiring) {
    scope.Spawn(ExpireAfterReading(slot.id, std::move(keys), promise.read));
  }
  return found;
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
  if (expired_keys > 0) expired_after_reading.NotifyAll();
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
  const std::uint64_t made = slot.last;
  std::ignore = Write(keyspace, shard, [&](cells::Edit& edit) { edit.RemoveExpired(key); }, time);
  expired_keys += slot.last - made;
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

}  // namespace coterie::node
