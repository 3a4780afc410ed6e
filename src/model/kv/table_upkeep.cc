#include "model/kv/table_upkeep.h"

#include <algorithm>
#include <string>
#include <utility>

#include "model/kv/range_reader.h"
#include "model/kv/state.h"
#include "model/kv/undo_list.h"
#include "storage/uncached_scan.h"

namespace coterie::kv {
namespace {

/// Fills in the newest versions of the next records of the engine.
Status LoadSomeRecords(StoreState& state, std::string& next, std::size_t records_max) {
  constexpr std::size_t kBytesOfRecord = 1024;
  ResidentTable& table = *state.table;
  const storage::UncachedScan uncached;
  const auto at = state.engine->Iterate(next, layout::SpaceEnd(layout::kKeys));
  std::string scratch;
  std::size_t work = 0;
  for (at->SeekToFirst(); at->Valid() && work < records_max;) {
    const auto name = layout::ParseKeyRecord(at->key());
    const auto key = name ? layout::UserKey(name->prefix, scratch) : std::nullopt;
    const auto version = ParseStoredVersion(at->key(), at->value());
    if (!name || !key || !version) return Fail(ErrorCode::kCorruptState, "kv: key record");
    if (version->head.live()) {
      table.Fill(table.FindOrAdd(*key), version->head, version->value, /*ordered=*/true);
    }
    work += 1 + (version->value.size() / kBytesOfRecord);
    next = layout::AfterVersions(name->prefix);
    at->Next();
    if (at->Valid() && at->key() < next) at->Seek(next);
  }
  COT_TRY(at->status());
  if (!at->Valid()) table.EndLoading(state.meta.revision);
  return Ok();
}

Result<TableWork> LoadTable(StoreState& state, std::size_t records_max) {
  ResidentTable& table = *state.table;
  table.wanted_bytes = 0;
  if (table.complete()) return TableWork::kNone;
  if (!state.redis.counted || !IsSettled(state)) return TableWork::kLater;
  const RecordTotals::Sum all = state.redis.totals.all();
  const std::size_t whole = ResidentTable::CostOf(static_cast<std::size_t>(all.records),
                                                  static_cast<std::size_t>(all.bytes));
  // The margin keeps a table that barely fits from being loaded again and again.
  table.wanted_bytes = whole - std::min(whole, table.bytes()) + (whole / 16);
  if (!table.loading) {
    if (!state.resident_memory().HasRoomFor(table.wanted_bytes)) return TableWork::kLater;
    table.loading = layout::SpaceBegin(layout::kKeys);
  }
  COT_TRY(LoadSomeRecords(state, *table.loading, records_max));
  return TableWork::kMore;
}

}  // namespace

StoreState::~StoreState() {
  if (undo != nullptr) undo->Detach();
  ReleaseCleared(*this, /*pinned_too=*/true);
  if (table != nullptr) resident_memory().Retire(std::move(table));
}

void ReplaceTable(StoreState& state, Revision revision, bool none_stored) {
  if (state.table != nullptr) state.resident_memory().Retire(std::exchange(state.table, nullptr));
  state.checkpoint.reset();
  if (state.redis_model()) {
    state.table = std::make_shared<ResidentTable>(state.resident_memory(), revision, none_stored,
                                                  state.table_work);
  }
  state.table_work.NotifyAll();
}

void ReleaseCleared(StoreState& state, bool pinned_too) {
  state.cleared.remove_if([&](ClearedRecords& old) {
    const auto pin = state.read_at.lower_bound(old.from);
    if (!pinned_too && pin != state.read_at.end() && *pin < old.until) return false;
    state.purged_bytes += old.bytes;
    state.resident_memory().Retire(std::move(old.table));
    return true;
  });
}

void TrimTable(StoreState& state) {
  if (state.table != nullptr) state.table->TrimAbsent();
  state.resident_memory().Trim();
}

Result<TableWork> TendTable(Store& store, std::size_t records_max) {
  StoreState& state = RangeReader::StateOf(store);
  ReleaseCleared(state, /*pinned_too=*/false);
  TrimTable(state);
  if (state.resident_memory().FreeRetired(4 * records_max)) return TableWork::kMore;
  if (state.table == nullptr) return TableWork::kNone;
  COT_ASSIGN(const TableWork work, LoadTable(state, records_max));
  return std::max(work, state.cleared.empty() ? TableWork::kNone : TableWork::kLater);
}

runtime::Notification& TableWorkOf(Store& store) { return RangeReader::StateOf(store).table_work; }

void ReleaseEngine(Store& store) {
  StoreState& state = RangeReader::StateOf(store);
  ReleaseCleared(state, /*pinned_too=*/true);
  if (state.checkpoint) state.checkpoint->ingestion.reset();
}

}  // namespace coterie::kv
