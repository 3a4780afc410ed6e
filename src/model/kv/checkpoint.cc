#include "model/kv/checkpoint.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/coding.h"
#include "base/knob.h"
#include "base/varint_reader.h"
#include "model/kv/history.h"
#include "model/kv/mutants.h"
#include "model/kv/range_reader.h"
#include "model/kv/state.h"
#include "model/kv/table_upkeep.h"

namespace coterie::kv {
namespace {

// Writing so many bytes counts as one more record.
constexpr std::size_t kCheckpointBytesOfRecord = 1024;
constexpr Knob kDirtyBytesMax{"kv.dirty_bytes", std::size_t{128} << 20, 2048};
// After a restart, each of them may have to be read from the engine.
constexpr std::size_t kDirtyRecordsMax = std::size_t{1} << 18;
// A smaller checkpoint is not worth a file of its own.
constexpr Knob kIngestedBytesMin{"kv.ingested_bytes", std::size_t{256} << 10, 64};
// With more version lists, a checkpoint does not wait for their purge.
constexpr std::uint64_t kListsPurgedFirstMax = 4096;

class CheckpointBudget {
 public:
  explicit CheckpointBudget(const CheckpointStep& step) : step_(step) {}
  bool spent() const { return records_ >= step_.records_max && bytes_ >= step_.bytes_min; }
  void Pass(const ResidentRecord& record, bool copied) {
    const std::size_t bytes = record.key().size() + record.value().size();
    records_ += 1 + (copied ? bytes / kCheckpointBytesOfRecord : 0);
    bytes_ += bytes;
  }

 private:
  const CheckpointStep step_;
  std::size_t records_ = 0;
  std::size_t bytes_ = 0;
};

/// Whether records may be overwritten, once all version lists are purged. Each key then has at most
/// one record in the engine, and no reader needs it.
bool MayOverwrite(const StoreState& state) {
  const bool etcd_history_purged =
      state.redis.since == 1 || state.purge.finished >= state.redis.since;
  return etcd_history_purged && IsSettled(state) &&
         (OldestPin(state) >= state.meta.revision || COT_KV_MUTANT(kOverwritePinned));
}

StoredForms FormsAfter(const StoreState& state, Revision revision) {
  const bool wrote_versions = state.checkpointed.revision != state.forms.unversioned_upto;
  return {
      .unversioned_upto = revision,
      .versioned_upto = wrote_versions ? state.checkpointed.revision : state.forms.versioned_upto};
}

PendingCheckpoint& BeginCheckpoint(StoreState& state, bool versioned) {
  state.table->BeginCheckpoint();
  PendingCheckpoint& checkpoint = state.checkpoint.emplace(PendingCheckpoint{
      .meta = state.meta, .redis_meta = EncodeRedisMeta(state.redis), .versioned = versioned});
  if (versioned) return checkpoint;
  CheckpointImage& image =
      checkpoint.image.emplace(CheckpointImage{.table = state.table,
                                               .before = state.forms,
                                               .after = FormsAfter(state, state.meta.revision),
                                               .meta = layout::EncodeMeta(state.meta),
                                               .redis_meta = checkpoint.redis_meta});
  image.changes.reserve(state.table->dirty_records());
  return checkpoint;
}

/// Writes the record's dirty versions up to `upto`, the oldest first.
void WriteVersionsOf(StoreState& state, const ResidentRecord& record, Revision upto,
                     VersionWriter& out) {
  std::vector<const ResidentVersion*> dirty;
  for (const auto* version = record.At(upto); version != nullptr && version->dirty();
       version = version->older()) {
    dirty.push_back(version);
  }
  Revision replaced = record.stored();
  for (; !dirty.empty(); dirty.pop_back()) {
    const ResidentVersion& version = *dirty.back();
    if (!version.live() && replaced == 0) continue;
    out.Write(record.key(), version.head(), version.value(), replaced);
    replaced = version.live() ? version.mod() : 0;
    ++state.written_out;
  }
}

Result<bool> AdvanceVersioned(StoreState& state, PendingCheckpoint& checkpoint,
                              CheckpointBudget budget) {
  ResidentTable& table = *state.table;
  Pending batch;
  VersionWriter versions(state, batch);
  const StorePins pins(state, /*current=*/true);
  ResidentRecord* record = table.NextOfCheckpoint();
  for (; record != nullptr && !budget.spent(); record = table.NextOfCheckpoint()) {
    budget.Pass(*record, /*copied=*/true);
    // The changes of an unfinished command go too, as nothing else bounds their memory.
    const Revision newest = record->head().mod;
    const Revision upto = newest > state.meta.revision ? newest : checkpoint.meta.revision;
    table.Prune(*record, pins);
    WriteVersionsOf(state, *record, upto, versions);
    table.MarkStored(*record, upto);
  }
  versions.EndList();
  const bool more = record != nullptr;
  if (!more) {
    batch.Put(layout::MetaRecord(), layout::EncodeMeta(checkpoint.meta));
    batch.Put(std::string(kRedisMetaRecord), std::move(checkpoint.redis_meta));
  }
  if (!batch.empty()) COT_TRY(state.engine->Write(batch.Take()));
  if (!more) state.checkpointed = checkpoint.meta;
  return more;
}

/// nullopt: the image is not whole yet, or was taken before.
std::optional<storage::SortedRecords> GatherImage(StoreState& state, PendingCheckpoint& checkpoint,
                                                  CheckpointBudget& budget) {
  constexpr std::size_t kRecordOverheadBytes = 20;
  if (!checkpoint.image) return std::nullopt;
  CheckpointImage& image = *checkpoint.image;
  while (const ResidentRecord* const record = state.table->NextOfCheckpoint(checkpoint.gathered)) {
    if (budget.spent()) return std::nullopt;
    budget.Pass(*record, /*copied=*/false);
    checkpoint.gathered = record;
    const ResidentVersion* const version = record->At(checkpoint.meta.revision);
    if (!version->live() && record->stored() == 0) continue;
    image.changes.push_back({.record = record, .version = version, .replaced = record->stored()});
    image.bytes += kRecordOverheadBytes + record->key().size() + version->value().size();
  }
  storage::SortedRecords records = RecordsOf(std::move(image));
  checkpoint.image.reset();
  return records;
}

/// The engine has the image. True: some records are still to be marked.
bool MarkImageStored(StoreState& state, const PendingCheckpoint& checkpoint,
                     CheckpointBudget& budget) {
  const Revision revision = checkpoint.meta.revision;
  state.forms = FormsAfter(state, revision);
  state.checkpointed = checkpoint.meta;
  while (ResidentRecord* const record = state.table->NextOfCheckpoint()) {
    if (budget.spent()) return true;
    budget.Pass(*record, /*copied=*/false);
    const bool replaces = record->stored() != 0;
    if (replaces || record->At(revision)->live()) ++state.written_out;
    if (replaces) {
      ++state.purged_changes;
      state.purged_bytes += state.recent_put_bytes / StoreState::kRecentPuts;
    }
    state.table->MarkStored(*record, revision);
  }
  return false;
}

Result<bool> AdvanceUnversioned(StoreState& state, PendingCheckpoint& checkpoint,
                                const CheckpointStep& step) {
  CheckpointBudget budget(step);
  if (auto records = GatherImage(state, checkpoint, budget)) {
    if (step.blocks || records->bytes < kIngestedBytesMin.value()) {
      COT_TRY(state.engine->Write(storage::BatchOf(*records)));
    } else {
      checkpoint.ingestion = state.engine->Ingest(std::move(*records));
    }
  }
  if (checkpoint.image) return true;
  if (checkpoint.ingestion != nullptr) {
    COT_ASSIGN(const bool ingested, checkpoint.ingestion->Poll());
    if (!ingested) return true;
    checkpoint.ingestion.reset();
  }
  return MarkImageStored(state, checkpoint, budget);
}

/// One checkpoint with versions must not force the next to write them too. True: it has purged.
Result<bool> PurgeBeforeCheckpoint(StoreState& state, std::size_t records_max) {
  const std::uint64_t lists = state.lists.end - state.lists.first;
  if (lists == 0 || lists > kListsPurgedFirstMax || !MayOverwrite(state) ||
      state.lists.last_stamp > state.checkpointed.revision || state.resident_memory().exhausted()) {
    return false;
  }
  COT_TRY(PurgeVersionLists(state, state.checkpointed.revision, records_max));
  return true;
}

Result<RedisMeta> ParseRedisMeta(std::string_view bytes) {
  VarintReader in(bytes);
  RedisMeta meta;
  meta.since = in.Signed();
  meta.history_renewed = in.Signed();
  meta.last_effects = in.Varint();
  meta.counted = in.Flag();
  const auto totals = RecordTotals::Take(in.rest());
  const auto unfinished = RecordTotals::Take(in.rest());
  if (!totals || !unfinished || !in.Finished() || meta.since < 1) {
    return Fail(ErrorCode::kCorruptState, "kv: the record of the Redis model");
  }
  meta.totals = *totals;
  meta.unfinished = *unfinished;
  return meta;
}

}  // namespace

std::string EncodeRedisMeta(const RedisMeta& meta) {
  std::string out;
  PutVarint(out, static_cast<std::uint64_t>(meta.since));
  PutVarint(out, static_cast<std::uint64_t>(meta.history_renewed));
  PutVarint(out, meta.last_effects);
  PutVarint(out, meta.counted ? 1 : 0);
  meta.totals.AppendTo(out);
  meta.unfinished.AppendTo(out);
  return out;
}

Status LoadRedisModel(StoreState& state) {
  ReleaseCleared(state, /*pinned_too=*/true);
  state.cleared_at = 0;
  state.checkpoint_requested = {};
  state.forms = {};
  state.count.reset();
  state.redis = {};
  state.lists = {};
  state.checkpointed = state.meta;
  state.loaded_revision = state.meta.revision;
  state.deletions.Reset(state.meta.revision);
  COT_ASSIGN(const auto stored, state.engine->Get(kRedisMetaRecord));
  if (!stored) {
    ReplaceTable(state, state.meta.revision, /*none_stored=*/false);
    return Ok();
  }
  COT_ASSIGN(state.forms, LoadStoredForms(*state.engine));
  COT_ASSIGN(state.redis, ParseRedisMeta(*stored));
  // These two resume where they stopped. Any other unfinished command starts again.
  const bool committing = state.staged.phase == StagedTxn::kCommitting;
  if (!committing && !state.import.running()) state.redis.unfinished = {};
  if (committing) state.deletions.Reset(state.meta.revision + 1);
  const Revision newest = state.meta.revision + (committing ? 1 : 0);
  ReplaceTable(state, newest, /*none_stored=*/false);
  return LoadVersionLists(state, newest);
}

Revision OldestPin(const StoreState& state) {
  const auto pin = state.read_at.lower_bound(state.cleared_at);
  return pin == state.read_at.end() ? INT64_MAX : *pin;
}

bool StorePins::Holds(const ResidentVersion& version, Revision replaced_at) const {
  const auto sees = [&](Revision pin) { return version.mod() <= pin && pin < replaced_at; };
  if (current_ && sees(state_.meta.revision)) return true;
  const std::optional<PendingCheckpoint>& checkpoint = state_.checkpoint;
  if (checkpoint && version.dirty() && sees(checkpoint->meta.revision) &&
      (!checkpoint->versioned || !COT_KV_MUTANT(kAbsorbCheckpointed))) {
    return true;
  }
  const auto pin = state_.read_at.lower_bound(version.mod());
  return pin != state_.read_at.end() && sees(*pin) && !COT_KV_MUTANT(kAbsorbPinned);
}

bool NeedsCheckpoint(const StoreState& state) {
  if (state.table == nullptr) return false;
  const ResidentTable& table = *state.table;
  return state.checkpoint || state.checkpoint_requested > state.checkpointed.index ||
         table.dirty_bytes() >= kDirtyBytesMax.value() ||
         table.dirty_records() >= kDirtyRecordsMax ||
         state.resident_memory().WantsCheckpointOf(table);
}

Result<bool> AdvanceCheckpoint(StoreState& state, const CheckpointStep& step) {
  if (state.table == nullptr) return false;
  if (!state.checkpoint) {
    if (state.table->dirty_records() == 0 && state.checkpointed.index == state.meta.index)
      return false;
    if (!step.blocks && !COT_KV_MUTANT(kOverwriteUnpurged)) {
      COT_ASSIGN(const bool purged, PurgeBeforeCheckpoint(state, step.records_max));
      if (purged) return true;
    }
  }
  const bool no_lists = state.lists.first == state.lists.end || COT_KV_MUTANT(kOverwriteUnpurged);
  PendingCheckpoint& checkpoint = state.checkpoint
                                      ? *state.checkpoint
                                      : BeginCheckpoint(state, !no_lists || !MayOverwrite(state));
  COT_ASSIGN(const bool more, checkpoint.versioned
                                  ? AdvanceVersioned(state, checkpoint, CheckpointBudget(step))
                                  : AdvanceUnversioned(state, checkpoint, step));
  if (!more) state.checkpoint.reset();
  TrimTable(state);
  return more;
}

Status CheckpointCleared(StoreState& state) {
  storage::Batch batch;
  batch.DeleteRange(layout::SpaceBegin(layout::kKeys), layout::SpaceEnd(layout::kKeys));
  DropVersionLists(state, batch);
  PendingCheckpoint& checkpoint = BeginCheckpoint(state, /*versioned=*/false);
  CheckpointBudget all({.records_max = SIZE_MAX});
  const auto records = GatherImage(state, checkpoint, all);
  COT_ASSERT(records.has_value());
  records->for_each([&batch](std::string_view key, std::optional<std::string_view> value) {
    if (value) batch.Put(std::string(key), std::string(*value));
  });
  COT_TRY(state.engine->Write(std::move(batch)));
  MarkImageStored(state, checkpoint, all);
  state.checkpoint.reset();
  return Ok();
}

Result<bool> CheckpointSome(Store& store, std::size_t records_max) {
  return AdvanceCheckpoint(RangeReader::StateOf(store), {.records_max = records_max});
}

bool IsCheckpointDue(const Store& store) { return NeedsCheckpoint(RangeReader::StateOf(store)); }

runtime::Notification& CheckpointDueOf(Store& store) {
  return RangeReader::StateOf(store).checkpoint_due;
}

LogIndex Store::checkpointed() const { return state_->checkpointed.index; }
bool Store::checkpoints_rarely() const { return !state_->keeps_history(); }
bool Store::checkpoint_in_flight() const { return state_->ingesting(); }
bool Store::waiting() const { return state_->ingesting(); }

void Store::RequestCheckpoint() {
  state_->checkpoint_requested = state_->meta.index;
  state_->checkpoint_due.NotifyAll();
}

Status Store::Checkpoint() {
  constexpr std::size_t kRecordsOfBatch = 4096;
  while (state_->checkpointed.index < state_->meta.index || state_->checkpoint) {
    COT_TRY(AdvanceCheckpoint(*state_, {.records_max = kRecordsOfBatch, .blocks = true}));
    if (state_->ingesting()) return Fail(ErrorCode::kOverloaded, "a checkpoint is being ingested");
  }
  return Ok();
}

CheckpointStats CheckpointStatsOf(const Store& store) {
  const StoreState& state = RangeReader::StateOf(store);
  if (state.table == nullptr) return {.written_records = state.written_out};
  return {.dirty_records = state.table->dirty_records(),
          .dirty_bytes = state.table->dirty_bytes(),
          .written_records = state.written_out,
          .complete = state.table->complete()};
}

std::shared_ptr<const void> Pin(StoreState& state) {
  struct Pinned {
    explicit Pinned(StoreState& of)
        : state(of), alive(of.alive), place(of.read_at.insert(of.meta.revision)) {}
    Pinned(const Pinned&) = delete;
    Pinned& operator=(const Pinned&) = delete;
    ~Pinned() {
      if (!alive.expired()) state.read_at.erase(place);
    }
    StoreState& state;
    const std::weak_ptr<const int> alive;
    const std::multiset<Revision>::iterator place;
  };
  return std::make_shared<const Pinned>(state);
}

Status CountSome(StoreState& state, std::size_t records_max) {
  if (!state.count) {
    state.count = {.revision = state.meta.revision,
                   .pin = Pin(state),
                   .next = layout::SpaceBegin(layout::kKeys),
                   .totals = {}};
    state.redis.totals = {};
  }
  PendingCount& count = *state.count;
  const auto add = [&count](const VersionView& version) {
    const auto bytes = static_cast<std::int64_t>(version.key.size() + version.value.size());
    count.totals.Add(version.key, {.records = 1, .bytes = bytes});
    return true;
  };
  History::Stop stop{.records_max = std::max(records_max, History::Stop::kRecordsMin), .next = {}};
  COT_TRY(History(state).ScanSome(count.next, layout::SpaceEnd(layout::kKeys), count.revision, add,
                                  stop));
  count.next = std::move(stop.next);
  if (!count.next.empty()) return Ok();
  state.redis.totals.Add(count.totals);
  state.redis.counted = true;
  state.count.reset();
  return Ok();
}

}  // namespace coterie::kv
