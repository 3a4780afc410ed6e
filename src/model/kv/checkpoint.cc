#include "model/kv/checkpoint.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/varint_reader.h"
#include "model/kv/history.h"
#include "model/kv/range_reader.h"
#include "model/kv/state.h"

namespace coterie::kv {
namespace {

// Writing so many bytes counts as one more record.
constexpr std::size_t kCheckpointBytesOfRecord = 1024;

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
  state.dirty.Clear();
  state.checkpoint.reset();
  state.count.reset();
  state.redis = {};
  state.lists = {};
  state.checkpointed = state.meta;
  state.loaded_revision = state.meta.revision;
  state.deletions.Reset(state.meta.revision);
  COT_ASSIGN(const auto stored, state.engine->Get(kRedisMetaRecord));
  if (!stored) return Ok();
  COT_ASSIGN(state.redis, ParseRedisMeta(*stored));
  // These two resume where they stopped. Any other unfinished command starts again.
  const bool committing = state.staged.phase == StagedTxn::kCommitting;
  if (!committing && !state.import.running()) state.redis.unfinished = {};
  if (committing) state.deletions.Reset(state.meta.revision + 1);
  return LoadVersionLists(state, state.meta.revision + (committing ? 1 : 0));
}

Result<bool> AdvanceCheckpoint(StoreState& state, std::size_t records_max, std::size_t bytes_min) {
  if (!state.checkpoint) {
    if (state.dirty.empty() && state.checkpointed.index == state.meta.index) return false;
    state.checkpoint = {.meta = state.meta, .redis_meta = EncodeRedisMeta(state.redis), .next = {}};
  }
  PendingCheckpoint& checkpoint = *state.checkpoint;
  Pending batch;
  VersionWriter versions(state, batch);
  const DirtyOrder& rows = state.dirty.order();
  DirtyOrder::Place at = rows.LowerBound(checkpoint.next);
  std::vector<DirtyRow*> written;
  for (std::size_t records = 0, bytes = 0; at.row() != nullptr; ++records) {
    const bool enough = records + (bytes / kCheckpointBytesOfRecord) >= records_max;
    if (enough && bytes >= bytes_min) break;
    DirtyRow& row = *at.row();
    at = rows.Next(at);
    if (at.row() != nullptr) __builtin_prefetch(at.row());
    // The changes of an unfinished command go too, as nothing else bounds their memory.
    if (row.head().mod > checkpoint.meta.revision && row.head().mod <= state.meta.revision)
      continue;
    bytes += row.key().size() + row.value().size();
    // Rows, values and slots are scattered in memory, so their loads begin a pass ahead.
    __builtin_prefetch(row.value().data());
    state.cache.Expect(row.key());
    state.dirty.Expect(row.key());
    written.push_back(&row);
  }
  for (DirtyRow* const row : written) versions.WriteOut(*row);
  versions.EndList();
  const bool more = at.row() != nullptr;
  if (more) {
    checkpoint.next = at.row()->key();
  } else {
    batch.Put(layout::MetaRecord(), layout::EncodeMeta(checkpoint.meta));
    batch.Put(std::string(kRedisMetaRecord), std::move(checkpoint.redis_meta));
  }
  for (DirtyRow* const row : written) state.dirty.Remove(*row);
  if (!batch.empty()) COT_TRY(state.engine->Write(batch.Take()));
  state.cache.Trim();
  if (more) return true;
  state.checkpointed = checkpoint.meta;
  state.checkpoint.reset();
  return false;
}

Result<bool> CheckpointSome(Store& store, std::size_t records_max) {
  return AdvanceCheckpoint(RangeReader::StateOf(store), records_max, 0);
}

LogIndex Store::checkpointed() const { return state_->checkpointed.index; }

Status Store::Checkpoint() {
  constexpr std::size_t kRecordsOfBatch = 4096;
  while (state_->checkpointed.index < state_->meta.index) {
    COT_TRY(AdvanceCheckpoint(*state_, kRecordsOfBatch, 0));
  }
  return Ok();
}

CheckpointStats CheckpointStatsOf(const Store& store) {
  const StoreState& state = RangeReader::StateOf(store);
  return {.dirty_records = state.dirty.order().size(),
          .dirty_bytes = state.dirty.bytes(),
          .written_records = state.written_out};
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
