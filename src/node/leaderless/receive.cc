#include <algorithm>

#include "base/assert.h"
#include "base/coding.h"
#include "node/leaderless/mutants.h"
#include "node/leaderless/splits.h"
#include "node/leaderless/state.h"
#include "replication/leaderless/after.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

// What comes from other nodes: batches of mutations, pulled ones, joined cells.
namespace coterie::node {

namespace {
constexpr std::size_t kHeldBatchBytesMax = 8u << 20;
constexpr Duration kHeldBatchPause = 10ms;

void PrefetchBatch(cells::Store& store, std::string_view body) {
  auto batch = leaderless::ReadBatch(body);
  leaderless::MutationView view;
  while (batch && !batch->rest.empty()) {
    const auto next = batch->Next();
    if (!next || !leaderless::DecodeMutation(next->second, view)) return;
    store.Prefetch(std::span<const leaderless::MutationView>(&view, 1));
  }
}
}  // namespace

/// Decodes the next mutations of a batch into `arriving`, and has their objects fetched: most of
/// what a small one costs is waiting for memory. False: it is malformed there.
bool LeaderlessReplicas::State::ReadSome(leaderless::BatchReader& batch) {
  std::vector<Arriving::One>& ones = arriving.ones;
  std::vector<leaderless::MutationView>& views = arriving.views;
  views.resize(cells::Store::kExpectedMax);
  ones.clear();
  while (ones.size() < views.size() && !batch.rest.empty()) {
    const auto next = batch.Next();
    if (!next || !leaderless::DecodeMutation(next->second, views[ones.size()])) return false;
    ones.push_back({next->first, next->second});
  }
  store.Prefetch(std::span<const leaderless::MutationView>(views).first(ones.size()));
  return true;
}

/// Takes the i-th of them, or notes in `acks` why not. False: it is malformed.
bool LeaderlessReplicas::State::TakeArriving(std::size_t i, leaderless::Acks& acks) {
  const leaderless::MutationView& view = arriving.views[i];
  const Arriving::One& one = arriving.ones[i];
  Slot* slot = Find(view.shard);
  const bool here = slot != nullptr && slot->placed;
  const auto refuse = [&](leaderless::Refusal why) {
    const std::uint64_t applied = here ? slot->tracker.applied().Get(acks.to) : 0;
    const auto said = std::ranges::find(acks.refused, view.shard, &leaderless::Refused::shard);
    if (said != acks.refused.end()) {
      said->applied = applied;
    } else {
      const Epoch epoch = here ? slot->epoch : Epoch();
      acks.refused.push_back({why, view.shard, epoch, acks.batches.front(), applied});
    }
    return true;
  };
  if (!here) return refuse(leaderless::Refusal::kNotReplica);
  // Its sender has the lower half, and this replica will soon.
  if (slot->frozen && one.epoch > slot->epoch) return refuse(leaderless::Refusal::kNotReplica);
  if (one.epoch < slot->epoch) return refuse(leaderless::Refusal::kStaleEpoch);
  arriving.synced |= slot->synced();
  switch (Take(*slot, view, one.bytes)) {
    case Taken::kApplied:
    case Taken::kKnown:
      return true;
    case Taken::kGap:
      return refuse(leaderless::Refusal::kGap);
    case Taken::kWaits:
      WaitForCauses(*slot, acks.to);
      return refuse(leaderless::Refusal::kWaits);
    case Taken::kTooFarAhead:
      return refuse(leaderless::Refusal::kTooFarAhead);
    case Taken::kMalformed:
      return false;
  }
  return false;
}

void LeaderlessReplicas::State::OnMutations(NodeId from, std::string_view body) {
  const bool stopped = storage::StallOf(world) == storage::WriteStall::kStop;
  if (held_batches.empty() && !stopped && !storage::DiskIsCold(world)) return TakeBatch(from, body);
  if (held_batch_bytes >= kHeldBatchBytesMax) return;  // without an answer it is sent again
  held_batch_bytes += body.size();
  held_batches.emplace_back(from, body);
  if (held_batches.size() == 1) scope.Spawn(TakeHeldBatches());
}

Task<void> LeaderlessReplicas::State::TakeHeldBatches() {
  while (!held_batches.empty()) {
    while (storage::StallOf(world) == storage::WriteStall::kStop) {
      co_await runtime::Sleep(world.executor(), kHeldBatchPause);
    }
    co_await storage::Prefetch([this] { PrefetchBatch(store, held_batches.front().second); });
    TakeBatch(held_batches.front().first, held_batches.front().second);
    held_batch_bytes -= held_batches.front().second.size();
    held_batches.pop_front();
    if (!held_batches.empty()) co_await runtime::Yield(world.executor());
  }
}

void LeaderlessReplicas::State::TakeBatch(NodeId from, std::string_view body) {
  auto batch = leaderless::ReadBatch(body);
  if (!batch || clock::NodeOf(batch->from) != from) {
    world.log().Warn("leaderless", "node {}: a batch that is none", from.value);
    return;
  }
  leaderless::Acks acks;
  acks.to = batch->from;
  acks.batches.push_back(batch->number);
  arriving.synced = false;
  while (!batch->rest.empty()) {
    const bool whole = ReadSome(*batch);
    for (std::size_t i = 0; i < arriving.ones.size(); ++i) {
      if (!TakeArriving(i, acks)) return;
    }
    if (whole) continue;
    // Without an answer it comes again, later and later.
    world.log().Error("leaderless", "node {}: a mutation that is none", from.value);
    return;
  }
  Answer(LinkTo(from), std::move(acks), arriving.synced);
}

LeaderlessReplicas::State::Taken LeaderlessReplicas::State::Take(
    Slot& slot, const leaderless::MutationView& view, std::string_view bytes) {
  VersionVector after;
  if (slot.site && !COT_LEADERLESS_MUTANT(kForgetCauses)) after = leaderless::AfterOf(bytes);
  switch (slot.tracker.Judge(view.dot, after)) {
    case Tracker::Verdict::kKnown:
      ++stats.duplicates;
      return Taken::kKnown;
    case Tracker::Verdict::kEarly:
      if (COT_LEADERLESS_MUTANT(kSkipGap)) {
        VersionVector skipped;
        skipped.Include({view.dot.actor, view.dot.counter - 1});
        slot.tracker.RaiseTo(skipped);
        StoreOf(slot).RaiseApplied(slot.id, skipped);
        break;
      }
      (void)slot.tracker.Keep(view.dot, bytes, after);
      return slot.site ? Taken::kWaits : Taken::kGap;
    case Tracker::Verdict::kNext:
      break;
  }
  // The sender retries, as after a timestamp that is too far ahead.
  if (slot.frozen) return Taken::kTooFarAhead;
  const Status seen = clock.Observe(view.time, Turn());
  if (!seen) {
    ++stats.clock_refused;
    if (!std::exchange(slot.clock_warned, true)) {
      world.log().Warn("leaderless", "node {}: {}", clock::NodeOf(view.dot.actor).value,
                       Describe(seen.error()));
    }
    return Taken::kTooFarAhead;
  }
  slot.clock_warned = false;
  used = std::max(used, view.time);
  if (!Apply(slot, view, bytes)) return Taken::kMalformed;
  TakeReady(slot);
  return Taken::kApplied;
}

/// The next mutation of its actor: into the store, the journal and the history.
bool LeaderlessReplicas::State::Apply(Slot& slot, const leaderless::MutationView& view,
                                      std::string_view bytes) {
  if (bytes.size() >= Journal::kRecordBytesMax) {
    world.log().Error("leaderless", "{}: a mutation of {} bytes", clock::ToText(view.dot),
                      bytes.size());
    return false;
  }
  const Status applied = StoreOf(slot).Apply(view);
  if (!applied) {
    if (applied.error().code != ErrorCode::kMalformed) Fail("applying", applied.error());
    world.log().Error("leaderless", "{}: {}", clock::ToText(view.dot), Describe(applied.error()));
    return false;
  }
  record.assign(1, static_cast<char>(RecordKind::kMutation));
  record.append(bytes);
  AppendChange(slot.id, !slot.synced());
  slot.tracker.Include(view.dot);
  history.Add(slot.id, view.dot, bytes);
  if (slot.split_copy != nullptr) {
    for (const auto& cell : view.cells) slot.split_copy->NoteChange(cell.key);
  }
  if (view.dot.actor == slot.actor) slot.last = std::max(slot.last, view.dot.counter);
  ++stats.applied;
  return true;
}

void LeaderlessReplicas::State::TakeReady(Slot& slot) {
  while (const auto ready = slot.tracker.TakeReady()) {
    const auto view = leaderless::DecodeMutation(*ready);
    COT_ASSERT(view.has_value());
    // Its clock was not looked at when it was kept; if it is refused, its sender has it.
    if (!clock.Observe(view->time, Turn()) || !Apply(slot, *view, *ready)) break;
  }
  if (slot.site && !slot.site->waiting.empty()) TellWaiting(slot);
}

LeaderlessReplicas::State::Taken LeaderlessReplicas::State::TakePulled(Slot& slot,
                                                                       std::string_view bytes) {
  const auto view = leaderless::DecodeMutation(bytes);
  if (!view || view->shard != slot.id) return Taken::kMalformed;
  const Taken taken = Take(slot, *view, bytes);
  stats.pulled += taken == Taken::kApplied ? 1 : 0;
  return taken;
}

/// A cell is joined: the store may have more than the applied vector says.
Status LeaderlessReplicas::State::NoteJoined(Slot& slot, std::string_view cell) {
  const auto context = StoreOf(slot).ContextOf(cell);
  if (!context) return coterie::Fail(ErrorCode::kMalformed, "a cell");
  if (slot.tracker.applied().Covers(slot.joined)) slot.joined = {};
  if (!slot.joined.Covers(*context)) slot.joined_at = world.Now();
  slot.joined.Join(*context);
  return Ok();
}

bool LeaderlessReplicas::State::JoinCell(Slot& slot, const leaderless::KeyCell& cell) {
  constexpr std::size_t kRecordHeadMax = 64;
  if (cell.key.size() + cell.cell.size() + kRecordHeadMax > Journal::kRecordBytesMax) {
    world.log().Error("leaderless", "shard {}: a cell of {} bytes", slot.id.value,
                      cell.cell.size());
    return false;
  }
  Status joined = NoteJoined(slot, cell.cell);
  if (joined) joined = StoreOf(slot).JoinCell(slot.id, cell.key, cell.cell);
  if (!joined) {
    if (joined.error().code != ErrorCode::kMalformed) Fail("joining a cell", joined.error());
    world.log().Error("leaderless", "shard {}: {}", slot.id.value, Describe(joined.error()));
    return false;
  }
  if (slot.split_copy != nullptr) slot.split_copy->NoteChange(cell.key);
  record.assign(1, static_cast<char>(RecordKind::kCell));
  PutVarint(record, slot.id.value);
  PutLengthPrefixed(record, cell.key);
  PutLengthPrefixed(record, cell.cell);
  AppendChange(slot.id, !slot.synced());
  ++stats.reconciled;
  return true;
}

void LeaderlessReplicas::State::Raise(Slot& slot, const VersionVector& to) {
  record.assign(1, static_cast<char>(RecordKind::kRaise));
  PutVarint(record, slot.id.value);
  clock::Put(record, to);
  host.journal.Append(record, !slot.synced());
  StoreOf(slot).RaiseApplied(slot.id, to);
  slot.tracker.RaiseTo(to);
  slot.last = std::max(slot.last, to.Get(slot.actor));
  TakeReady(slot);
  Settle(slot);
}

void LeaderlessReplicas::State::OnAnswer(NodeId from, std::string_view body) {
  const auto answer = leaderless::DecodeAnswer(body);
  if (!answer) {
    world.log().Warn("leaderless", "node {}: an answer that is none", from.value);
    return;
  }
  if (const auto* acks = std::get_if<leaderless::Acks>(&*answer)) {
    OnAcks(from, *acks);
  } else if (clock::NodeOf(std::get<leaderless::Account>(*answer).from) == from) {
    OnAccount(from, std::get<leaderless::Account>(*answer));
  }
}

}  // namespace coterie::node
