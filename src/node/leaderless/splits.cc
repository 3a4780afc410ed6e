#include "node/leaderless/splits.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "base/varint_reader.h"
#include "coterie/control.pb.h"
#include "model/cells/layout.h"
#include "model/tables/token.h"
#include "node/leaderless/mutants.h"
#include "node/quota/admission.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::node {
namespace {

constexpr char kSplitsKey[] = "\xffsplits";
constexpr Knob kSplitPageCells("leaderless_split_cells", 256, 4);
constexpr std::size_t kSplitPageBytes = 512U << 10;
/// A split is cancelled if the keys of the cells that it must copy again exceed this.
constexpr std::size_t kChangedBytesMax = 32U << 20;
/// Of each actor's mutations.
constexpr std::uint64_t kInheritedHistoryBytes = 2U << 20;
constexpr Duration kSplitPoll = 20ms;
constexpr Duration kCancelRetry = 250ms;
constexpr Duration kSplitProposalTimeout = 2s;
/// Requests wait while a shard is sealed, so this is less than their timeout.
constexpr Duration kSealedMax = 4s;

/// Whether the map has a replica of the shard on `node` that must have its data.
bool MustHold(const placement::ClusterMap& map, ShardId id, NodeId node) {
  const placement::Shard* const shard = map.FindShard(id);
  if (shard != nullptr && std::ranges::count(shard->replaced, node) != 0) return true;
  return shard != nullptr && std::ranges::any_of(shard->replicas, [node](const auto& replica) {
           return replica.node == node && replica.phase != placement::Phase::kJoining;
         });
}

ShardId HalfOfCell(const Slot& parent, std::string_view key) {
  const SplitCopy& copy = *parent.split_copy;
  return HashOfCell(parent, key) < copy.middle ? copy.lower : copy.upper;
}

/// The halves that are new shards.
std::vector<ShardId> NewHalves(ShardId parent, const SplitCopy& copy) {
  if (copy.lower == parent) return {copy.upper};
  return {copy.lower, copy.upper};
}

}  // namespace

void SplitCopy::NoteChange(std::string_view key) {
  if ((next && key >= *next) || overflowed) return;
  if (COT_LEADERLESS_MUTANT(kSplitMissesWrites)) return;
  if (changed.emplace(key).second) changed_bytes += key.size();
  overflowed = changed_bytes > kChangedBytesMax;
}

std::uint64_t HashOfCell(const Slot& slot, std::string_view key) {
  if (slot.tables) {
    const auto record = tables::ParseRecordKey(key);
    return record ? placement::HashOfBound(tables::OwnerOf(*record).value_or("")) : 0;
  }
  std::string scratch;
  const auto name = cells::ParseCellKey(key, scratch);
  return name ? placement::KeyHash(placement::HashedPart(name->key)) : 0;
}

Result<CellPage> ReadCellPage(LeaderlessReplicas::State& state, const Slot& slot,
                              const std::string& from) {
  CellPage page;
  std::size_t bytes = 0;
  const auto visit = [&](std::string_view key, std::string_view cell) {
    if (page.cells.size() >= kSplitPageCells.value() || bytes >= kSplitPageBytes) {
      page.next = key;
      return false;
    }
    bytes += key.size() + cell.size();
    page.cells.push_back({std::string(key), std::string(cell)});
    return true;
  };
  COT_TRY(state.StoreOf(slot).VisitCells(slot.id, from, "", visit));
  return page;
}

void ShardSplits::Remember(storage::Batch& batch) const {
  std::string value;
  for (const auto& [parent, copy] : copies_) {
    PutVarint(value, parent.value);
    PutVarint(value, copy.lower.value);
    PutVarint(value, copy.upper.value);
    PutVarint(value, copy.middle);
    PutVarint(value, copy.complete ? 1 : 0);
  }
  if (value.empty()) {
    batch.Delete(kSplitsKey);
  } else {
    batch.Put(kSplitsKey, std::move(value));
  }
}

Status ShardSplits::Recall() {
  COT_ASSIGN(const auto stored, state_.engine->Get(kSplitsKey));
  if (!stored) return Ok();
  for (VarintReader in(*stored); !in.rest().empty();) {
    Slot* const parent = state_.Find(ShardId(in.Varint()));
    SplitCopy copy{.lower = ShardId(in.Varint()), .upper = ShardId(in.Varint())};
    copy.middle = in.Varint();
    copy.complete = in.Varint() != 0;
    if (!in.ok() || parent == nullptr) {
      return Fail(ErrorCode::kCorruptState, "the splits of leaderless shards");
    }
    if (COT_LEADERLESS_MUTANT(kSplitForgetsHalves)) copy.complete = false;
    copy.next.reset();
    parent->split_copy = &(copies_[parent->id] = copy);
    if (copy.complete) {
      parent->frozen = true;
      COT_TRY(OpenHalves(*parent));
      continue;
    }
    // The changes since its cells were copied are not known any more.
    COT_TRY(DropHalves(*parent));
    parent->split_copy = nullptr;
    copies_.erase(parent->id);
  }
  return state_.Remember(state_.map_version);
}

std::vector<ShardId> ShardSplits::Halves() const {
  std::vector<ShardId> halves;
  for (const auto& [parent, copy] : copies_) {
    for (const ShardId half : NewHalves(parent, copy)) halves.push_back(half);
  }
  return halves;
}

Status ShardSplits::OpenHalves(const Slot& parent) {
  for (const ShardId half : NewHalves(parent.id, *parent.split_copy)) {
    if (parent.tables) {
      COT_TRY(state_.tables.OpenShard(half));
    } else {
      state_.store.OpenShard(half, parent.conflict);
    }
  }
  return Ok();
}

Status ShardSplits::DropHalves(const Slot& parent) {
  for (const ShardId half : NewHalves(parent.id, *parent.split_copy)) {
    COT_TRY(state_.StoreOf(parent).DropShard(half));
  }
  return Ok();
}

Status ShardSplits::Start(Slot& slot, const placement::Keyspace& keyspace,
                          const placement::Shard& shard) {
  if (!placement::IsSplitting(shard)) return Ok();
  if (slot.split_copy == nullptr) {
    const std::size_t position = keyspace.shards.Locate(shard.id).position();
    const std::uint64_t middle = placement::HashRangeOf(keyspace.shards, position).middle();
    slot.split_copy = &(copies_[slot.id] = SplitCopy{shard.split.lower, shard.split.upper, middle});
    COT_TRY(state_.Remember(state_.map_version));
    COT_TRY(OpenHalves(slot));
  }
  if (!std::exchange(slot.split_copy->running, true)) {
    state_.scope.Spawn(Run(slot.id, shard.split.upper));
  }
  return Ok();
}

Slot* ShardSplits::SlotOf(ShardId parent, ShardId upper) {
  Slot* const slot = state_.Find(parent);
  const bool goes_on = slot != nullptr && slot->split_copy != nullptr &&
                       slot->split_copy->upper == upper && !state_.damaged();
  return goes_on ? slot : nullptr;
}

std::string_view ShardSplits::Obstacle(const Slot& slot) {
  for (const Remote& remote : slot.others) {
    if (!state_.LinkTo(remote.node).up || state_.IsDead(remote.node)) {
      return "a replica is unreachable";
    }
  }
  if (slot.recovering) return "this replica is recovering";
  if (state_.stopping) return "this node is stopping";
  if (state_.host.control.IsBeingRestored(slot.keyspace)) return "the keyspace is being restored";
  if (!CheckMayAdd(state_.world, nullptr, slot.keyspace)) return "the disk is full";
  if (slot.split_copy != nullptr && slot.split_copy->overflowed) {
    return "writes outpace the copy";
  }
  return "";
}

Task<Status> ShardSplits::Propose(ShardId shard, Epoch epoch, ShardId upper, NodeId ready) {
  control::Command command;
  control::ChangeSplit& change = *command.mutable_change_split();
  change.set_shard(shard.value);
  change.set_epoch(epoch.value);
  change.set_upper(upper.value);
  change.set_ready(ready.value);
  return state_.host.control.ProposeCommand(command.SerializeAsString(),
                                            state_.world.Now() + kSplitProposalTimeout);
}

Task<void> ShardSplits::Run(ShardId parent, ShardId upper) {
  runtime::World& world = state_.world;
  co_await runtime::Yield(world.executor());
  runtime::Job job(world, {.kind = runtime::JobKind::kMove,
                           .subject = fmt::format("split of leaderless shard {}", parent.value)});
  std::optional<Instant> sealed_at;
  std::string_view obstacle;
  while (Slot* const slot = SlotOf(parent, upper)) {
    if (slot->sealed && !sealed_at) sealed_at = world.Now();
    if (obstacle.empty()) {
      const bool slow = sealed_at && world.Now() - *sealed_at > kSealedMax;
      obstacle = slow ? "its replicas took too long to finish" : Obstacle(*slot);
      if (!obstacle.empty()) {
        world.log().Info("leaderless", "shard {}: cancelling its split: {}", parent.value,
                         obstacle);
      }
    }
    if (!obstacle.empty()) {
      std::ignore = co_await Propose(parent, slot->epoch, upper, NodeId());
      co_await runtime::Sleep(world.executor(), kCancelRetry);
      continue;
    }
    const Status stepped = co_await Step(parent, upper, &job);
    if (!stepped) {
      state_.Fail("splitting", stepped.error());
      co_return;
    }
  }
}

Task<Status> ShardSplits::Step(ShardId parent, ShardId upper, runtime::Job* job) {
  runtime::World& world = state_.world;
  const auto touch = [&] {
    const Slot* const slot = SlotOf(parent, upper);
    if (slot == nullptr || !slot->split_copy->next) return;
    std::ignore = ReadCellPage(state_, *slot, *slot->split_copy->next);
  };
  if (storage::DiskIsCold(world)) co_await storage::Prefetch(touch);
  Slot* const slot = SlotOf(parent, upper);
  if (slot == nullptr) co_return Ok();
  const SplitCopy& copy = *slot->split_copy;
  if (copy.HasWork() && !slot->frozen && !storage::WritersMustWait(world)) {
    COT_CO_ASSIGN(const std::size_t bytes, CopySome(*slot));
    runtime::JobProgress progress{.done = bytes, .backlog = copy.HasWork() ? bytes : 0};
    if (copy.next && copy.changed.empty() && !slot->sealed) {
      co_await job->Pace(std::move(progress));
      co_return Ok();
    }
    job->Report(std::move(progress));
    if (copy.HasWork()) {
      co_await runtime::Yield(world.executor());
      co_return Ok();
    }
  }
  if (slot->sealed && (slot->frozen || !copy.HasWork())) {
    COT_CO_TRY(co_await FinishSealing(parent, upper));
  } else if (!copy.HasWork()) {
    COT_CO_TRY(co_await FinishCopying(parent, upper));
  }
  co_await runtime::Sleep(world.executor(), kSplitPoll);
  co_return Ok();
}

// Nothing is purged meanwhile, so a cell only grows, and joining its newer state replaces the
// older.
Result<std::size_t> ShardSplits::CopySome(Slot& slot) {
  SplitCopy& copy = *slot.split_copy;
  leaderless::ShardStore& store = state_.StoreOf(slot);
  if (std::exchange(copy.must_restart, false)) {
    COT_TRY(DropHalves(slot));
    COT_TRY(OpenHalves(slot));
    copy.next = "";
  }
  CellPage page;
  if (copy.next) {
    COT_ASSIGN(page, ReadCellPage(state_, slot, *copy.next));
    copy.next = std::move(page.next);
  }
  std::size_t bytes = 0;
  const auto add = [&](std::string_view key, std::string_view cell) {
    bytes += key.size() + cell.size();
    page.cells.push_back({std::string(key), std::string(cell)});
    return false;
  };
  for (std::size_t n = 0;
       n < kSplitPageCells.value() && bytes < kSplitPageBytes && !copy.changed.empty(); ++n) {
    const std::string key = std::move(copy.changed.extract(copy.changed.begin()).value());
    copy.changed_bytes -= key.size();
    COT_TRY(store.VisitCells(slot.id, key, key + '\0', add));
  }
  const std::size_t conflicts = state_.lost.size();
  bytes = 0;
  for (const auto& [key, cell] : page.cells) {
    bytes += key.size() + cell.size();
    const ShardId half = HalfOfCell(slot, key);
    if (half != slot.id) COT_TRY(store.JoinCell(half, key, cell));
  }
  state_.lost.resize(conflicts);  // the shard has recorded them already
  return bytes;
}

Task<Status> ShardSplits::Flush() {
  co_await state_.host.journal.Flush();
  if (!state_.WriteBack()) co_return Ok();
  COT_CO_TRY(state_.Remember(state_.map_version));
  co_return co_await state_.FlushEngine();
}

Task<void> ShardSplits::ReportReady(ShardId parent, ShardId upper, Epoch epoch) {
  const placement::ClusterMapPtr map = state_.host.control.map();
  const placement::Shard* const shard = map->FindShard(parent);
  if (SlotOf(parent, upper) == nullptr || shard == nullptr || shard->epoch != epoch ||
      std::ranges::count(shard->split.ready, state_.host.self) != 0) {
    co_return;
  }
  std::ignore = co_await Propose(parent, epoch, upper, state_.host.self);
}

Task<Status> ShardSplits::FinishCopying(ShardId parent, ShardId upper) {
  const Slot& slot = *SlotOf(parent, upper);
  const Epoch epoch = slot.epoch;
  // The halves would find an object that is being removed only a minute later.
  if (std::ranges::count(state_.removals, parent, &LeaderlessReplicas::State::Removal::shard) !=
      0) {
    co_return Ok();
  }
  // Then little is left to flush while requests wait.
  if (!std::exchange(slot.split_copy->flushed_once, true)) co_return co_await Flush();
  co_await ReportReady(parent, upper, epoch);
  co_return Ok();
}

Task<Status> ShardSplits::FinishSealing(ShardId parent, ShardId upper) {
  Slot* slot = SlotOf(parent, upper);
  const Epoch epoch = slot->epoch;
  state_.SendAccountsOf(*slot);
  if (!slot->split_copy->complete) {
    const bool in_step = std::ranges::all_of(slot->others, [slot](const Remote& remote) {
      return remote.reached && slot->acks.Of(remote.node) >= slot->last;
    });
    if (slot->repairing || !in_step) co_return Ok();
    for (const ShardId half : NewHalves(parent, *slot->split_copy)) {
      state_.StoreOf(*slot).RaiseApplied(half, slot->tracker.applied());
    }
    slot->frozen = true;
    // The record of a complete copy must follow its cells and vectors into the engine.
    co_await state_.host.journal.Flush();
    slot = SlotOf(parent, upper);
    if (slot == nullptr || !state_.WriteBack()) co_return Ok();
    slot->split_copy->complete = true;
    COT_CO_TRY(state_.Remember(state_.map_version));
    COT_CO_TRY(co_await state_.FlushEngine());
  }
  co_await ReportReady(parent, upper, epoch);
  co_return Ok();
}

Task<Result<bool>> ShardSplits::EndSplits(placement::ClusterMapPtr map) {
  std::vector<ShardId> ended;
  for (const auto& [parent, copy] : copies_) {
    const placement::Shard* const shard = map->FindShard(parent);
    if (shard == nullptr || !placement::IsSplitting(*shard) || shard->split.upper != copy.upper) {
      ended.push_back(parent);
    }
  }
  if (ended.empty()) co_return false;
  // No record of a shard may be replayed after its split.
  co_await state_.host.journal.Flush();
  bool any_finished = false;
  for (const ShardId parent : ended) {
    Slot& slot = *state_.Find(parent);
    const SplitCopy& copy = *slot.split_copy;
    // A half may have been split again, but then a shard of tables keeps its ID.
    if (copy.complete &&
        (map->FindShard(copy.upper) != nullptr || map->FindShard(parent) == nullptr)) {
      COT_CO_TRY(Promote(slot, *map));
      any_finished = true;
      continue;
    }
    COT_CO_TRY(DropHalves(slot));
    slot.split_copy = nullptr;
    slot.frozen = false;
    copies_.erase(parent);
    COT_CO_TRY(state_.Remember(map->version));
  }
  co_return any_finished;
}

std::vector<leaderless::Mutation> ShardSplits::HistoryOfHalf(const Slot& parent,
                                                             ShardId half) const {
  std::vector<leaderless::Mutation> mutations;
  const auto add = [&](std::uint64_t, std::string_view bytes) {
    leaderless::MutationView view;
    if (!leaderless::DecodeMutation(bytes, view)) return false;
    mutations.push_back({half, view.dot, view.time, {}});
    for (const auto& [key, delta] : view.cells) {
      if (HalfOfCell(parent, key) != half) continue;
      mutations.back().cells.push_back({std::string(key), std::string(delta)});
    }
    return true;
  };
  const leaderless::History& history = state_.history;
  for (const auto& [actor, counter] : parent.tracker.applied().entries()) {
    std::uint64_t first = 0;
    for (std::uint64_t last = counter; first < last;) {
      const std::uint64_t after = first + ((last - first) / 2);
      if (history.Holds(parent.id, actor, after) &&
          history.BytesAfter(parent.id, actor, after) <= kInheritedHistoryBytes) {
        last = after;
      } else {
        first = after + 1;
      }
    }
    if (first < counter) history.Visit(parent.id, actor, first, add);
  }
  return mutations;
}

Status ShardSplits::Promote(Slot& parent, const placement::ClusterMap& map) {
  const ShardId id = parent.id;
  const SplitCopy copy = *parent.split_copy;
  leaderless::ShardStore& store = state_.StoreOf(parent);
  // This moves the engine's journal position past the shard's records.
  if (!state_.WriteBack()) return Fail(ErrorCode::kIo, "writing back before a split");
  std::vector<Slot> halves;
  std::vector<ShardId> dropped;
  std::vector<leaderless::Mutation> history;
  for (const ShardId half : {copy.lower, copy.upper}) {
    if (!MustHold(map, half, state_.host.self)) {
      dropped.push_back(half);
      continue;
    }
    if (half == id) COT_TRY(state_.tables.Trim(id, placement::HashBound(copy.middle)));
    std::ranges::move(HistoryOfHalf(parent, half), std::back_inserter(history));
    Slot& slot = halves.emplace_back();
    slot.id = half;
    slot.tables = parent.tables;
    slot.conflict = parent.conflict;
    slot.actor = parent.actor;
    slot.tracker.RaiseTo(store.Applied(half));
    slot.last = slot.tracker.applied().Get(slot.actor);
    slot.durable = slot.tracker.applied();
    slot.knowledge = parent.knowledge;
    slot.joined = parent.joined;
    slot.joined_at = parent.joined_at;
    slot.lost = parent.lost;
    slot.unsure = parent.unsure;
    slot.loaded = parent.loaded;
    slot.recovering = parent.recovering;
    slot.parent = id;
    slot.split_at = state_.world.Now();
  }
  state_.Forget(id);
  copies_.erase(id);
  for (Slot& half : halves) {
    Slot& slot = state_.MakeSlot(half.id, half.actor);
    half.number = slot.number;
    slot = std::move(half);
  }
  std::string bytes;
  for (const leaderless::Mutation& mutation : history) {
    bytes.clear();
    leaderless::Encode(mutation, bytes);
    state_.history.Add(mutation.shard, mutation.dot, bytes);
  }
  if (copy.lower != id) {
    dropped.push_back(id);
    state_.InheritConflicts(id, copy.lower);
  }
  COT_TRY(state_.Remember(map.version));
  for (const ShardId shard : dropped) COT_TRY(store.DropShard(shard));
  state_.world.log().Info("leaderless", "shard {} was split into {} and {}", id.value,
                          copy.lower.value, copy.upper.value);
  return Ok();
}

}  // namespace coterie::node
