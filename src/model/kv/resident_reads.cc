#include "model/kv/resident_reads.h"

#include "model/kv/history.h"
#include "model/kv/point_reads.h"
#include "model/kv/range_reader.h"
#include "model/kv/state.h"

namespace coterie::kv {

// What the pending batch has changed stays in the table until it is written.
Result<ResidentRecord*> FindRecord(StoreState& state, std::string_view key, Revision revision,
                                   bool with_value) {
  ResidentTable& table = *state.table;
  ResidentRecord* record = table.Find(key);
  if (record == nullptr) {
    if (table.KnownAbsent(nullptr, revision)) return nullptr;
  } else if (!with_value || record->newest() == nullptr || record->newest()->has_value()) {
    return record;
  }
  COT_ASSIGN(const auto found, state.engine->FirstVersion(layout::KeyPrefix(key)));
  const auto version =
      found ? ParseStoredVersion(found->key, found->value) : layout::ParsedVersion();
  if (!version || (record != nullptr && version->head != record->head())) {
    return Fail(ErrorCode::kCorruptState, "kv: the newest version of a record");
  }
  if (record == nullptr) record = &table.Add(key);
  table.Fill(*record, version->head, version->value, /*ordered=*/false);
  if (!state.resident_memory().HasRoomFor(0)) state.table_work.NotifyAll();
  return record;
}

Result<ResidentRecord*> LoadRecord(StoreState& state, std::string_view key) {
  COT_ASSIGN(ResidentRecord* const record,
             FindRecord(state, key, state.meta.revision, /*with_value=*/true));
  return record != nullptr ? record : &state.table->Add(key);
}

Result<std::optional<const ResidentVersion*>> FindVersion(StoreState& state, std::string_view key,
                                                          Revision revision, bool with_value) {
  if (revision < state.cleared_at) return std::nullopt;
  COT_ASSIGN(const ResidentRecord* const record, FindRecord(state, key, revision, with_value));
  const ResidentVersion* const version = record == nullptr ? nullptr : record->At(revision);
  if (version == nullptr && !state.table->KnownAbsent(record, revision)) return std::nullopt;
  return std::optional(version);
}

Result<std::optional<RecordView>> ReadRecord(const Store& store, std::string_view key) {
  StoreState& state = RangeReader::StateOf(store);
  COT_ASSIGN(const auto resident,
             FindVersion(state, key, state.meta.revision, /*with_value=*/true));
  if (resident) {
    const ResidentVersion* const version = *resident;
    if (version == nullptr || !version->live()) return std::nullopt;
    return RecordView{.value = version->value(), .mod_revision = version->mod()};
  }
  std::optional<RecordView> view;
  COT_TRY(History(state).Scan(key, {}, state.meta.revision, [&](const VersionView& version) {
    view = {.value = state.read_value.assign(version.value), .mod_revision = version.head.mod};
    return false;
  }));
  return view;
}

void PrefetchResident(const Store& store, std::span<const std::string_view> keys) {
  RangeReader::StateOf(store).table->Prefetch(keys);
}

}  // namespace coterie::kv
