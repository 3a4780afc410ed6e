// Point-in-time recovery of the models whose archives have state rows and log rows.
#include "backup/past_models.h"

#include <fmt/format.h>

#include <map>
#include <utility>

#include "backup/effects.h"
#include "backup/selective_restore.h"
#include "backup/stream_archive.h"
#include "base/varint_reader.h"
#include "coterie/events.pb.h"
#include "model/events/chain.h"
#include "model/events/layout.h"
#include "model/tables/requests.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;
using storage::BackupRecord;

Status VisitBackup(const PastCopy& copy, const RecordSink& take) {
  return VisitRecords(copy.backup, copy.from.parts,
                      [&take](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
                        COT_TRY(take(record));
                        return true;
                      });
}

/// Visits the log rows of the archive's first windows.
Status VisitLogRows(const PastCopy& copy, std::uint64_t windows,
                    const std::function<Status(std::string_view)>& take) {
  return VisitRecords(copy.backup, copy.from.changes,
                      [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
                        if (record.kind == BackupKind::kLogRow) COT_TRY(take(record.bytes));
                        return record.kind != BackupKind::kMoment || --windows > 0;
                      });
}

Result<StateUntil> ReadStateUntil(PastCopy& copy, std::uint64_t until_ms, StateRows base = {}) {
  StateUntil state(std::move(base), until_ms);
  COT_TRY(VisitRecords(
      copy.backup, copy.from.changes,
      [&state](const BackupRecord& record, const BlockPlace&) { return state.Take(record); }));
  copy.at.at_ms = state.at_ms();
  return state;
}

/// Writes the streams that `state` lists, from the backup and the archive's first windows.
Status MergeStreams(const PastCopy& copy, const StateRows& state, std::uint64_t windows,
                    const RecordSink& write) {
  StreamMerge merge(state, write);
  COT_TRY(merge.Begin());
  StreamArchiver base;
  const RecordSink log = [&merge](const BackupRecord& row) { return merge.TakeLogRow(row.bytes); };
  COT_TRY(VisitBackup(copy,
                      [&](const BackupRecord& record) { return base.Take(record, nullptr, log); }));
  COT_TRY(VisitLogRows(copy, windows,
                       [&merge](std::string_view row) { return merge.TakeLogRow(row); }));
  return merge.End();
}

/// The key and value of a kEventRow.
std::pair<std::string_view, std::string_view> SplitEventRow(std::string_view bytes) {
  VarintReader in(bytes);
  const std::string_view key = in.View();
  return {key, in.View()};
}

template <class Record>
Result<Record> ParseEventRecord(std::string_view bytes) {
  Record record;
  if (record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return record;
  return Fail(ErrorCode::kMalformed, "a record of events");
}

/// Writes events with the places and IDs that follow from them, as model/events stores them.
class EventMerge {
 public:
  EventMerge(const StateRows& state, std::uint64_t last, const RecordSink& write)
      : state_(state), last_(last), write_(write) {}

  Status Take(std::string_view row) {
    namespace layout = events::layout;
    const auto [key, value] = SplitEventRow(row);
    if (key.size() != layout::EventKey(0).size() || key.front() != layout::kEvents) return Ok();
    const std::uint64_t position = layout::NumberIn(key);
    if (position <= written_ || position > last_) return Ok();
    if (position != ++written_) return Fail(ErrorCode::kDamagedBackup, "the archive lacks events");
    COT_ASSIGN(auto record, ParseEventRecord<events::EventRecord>(value));
    if (record.event().empty()) return Put(key, value, /*passing=*/false);
    COT_ASSIGN(const auto event, ParseEventRecord<events::Event>(record.event()));
    const auto stored = state_.find(layout::NameKey(layout::kStreams, event.stream()));
    if (stored == state_.end()) return Fail(ErrorCode::kDamagedBackup, "an event has no stream");
    COT_ASSIGN(const auto stream,
               ParseEventRecord<events::StreamRecord>(SplitEventRow(stored->second.bytes).second));
    if (event.revision() < stream.removed()) {  // since it was read
      // An erased key has its digest already (event_keys.h).
      if (record.digest().empty()) record.set_digest(events::DigestOf(record.event()));
      record.clear_event();
      record.clear_places();
      return Put(key, record.SerializeAsString(), /*passing=*/false);
    }
    const std::string place = layout::Number(position);
    COT_TRY(Put(layout::PlaceKey(stream.slot(), event.revision()), place));
    COT_TRY(Put(layout::IdKey(stream.slot(), event.id()), layout::Number(event.revision())));
    for (int i = 0; i + 1 < record.places_size(); i += 2)
      COT_TRY(Put(layout::PlaceKey(record.places(i), record.places(i + 1)), place));
    return Put(key, value, stream.limits().max_age_ms() != 0 || event.revision() < stream.first());
  }

  bool complete() const { return written_ == last_; }

 private:
  Status Put(std::string_view key, std::string_view value, bool passing = true) const {
    std::string bytes;
    PutLengthPrefixed(bytes, key);
    PutLengthPrefixed(bytes, value);
    return write_({BackupKind::kEventRow, passing, bytes});
  }

  const StateRows& state_;
  const std::uint64_t last_;
  const RecordSink& write_;
  std::uint64_t written_ = 0;
};

/// Writes the rows of the tables that a schema has. Those of one shard are kept together, because
/// a node sends each run of them as one write.
class TableRowWriter {
 public:
  TableRowWriter(placement::TableSchema schema, const RecordSink& write)
      : schema_(std::move(schema)), write_(write) {}

  /// `row` is a kTableRow.
  Status Add(std::string_view row) {
    constexpr std::size_t kBufferBytes = 16U << 20;
    VarintReader in(row);
    in.Varint();
    const std::string bound = in.Bytes();
    const tables::WriteRequest request = tables::GetWriteRequest(in);
    const auto key = in.Finished() && !request.records.empty()
                         ? tables::ParseRecordKey(request.records.front().key)
                         : std::nullopt;
    if (!key) return Fail(ErrorCode::kMalformed, "a row of a table");
    if (!schema_.tables.contains(key->table)) return Ok();
    by_shard_[bound].emplace_back(row);
    bytes_ += row.size();
    return bytes_ > kBufferBytes ? Flush() : Ok();
  }

  Status Flush() {
    bytes_ = 0;
    for (const auto& [bound, rows] : std::exchange(by_shard_, {})) {
      for (const std::string& row : rows)
        COT_TRY(write_({.kind = BackupKind::kTableRow, .bytes = row}));
    }
    return Ok();
  }

 private:
  const placement::TableSchema schema_;
  const RecordSink& write_;
  std::map<std::string, std::vector<std::string>> by_shard_;
  std::size_t bytes_ = 0;
};

}  // namespace

Status CopyPastStreams(PastCopy& copy) {
  COT_ASSIGN(const StateUntil state, ReadStateUntil(copy, copy.until.at_ms));
  copy.same_as_backup = state.windows() == 0;
  if (copy.same_as_backup) return Ok();
  return MergeStreams(copy, state.rows(), state.windows(), copy.write);
}

// The records must include all that the databases have delivered or consumed. Consumers' offsets
// and the state of queues must include nothing that followed a transaction which they lack.
Status CopyStreamsAtCut(PastCopy& copy, std::vector<std::string>& warnings) {
  COT_ASSIGN(const StateUntil earlier, ReadStateUntil(copy, copy.cut->at_ms - kEffectsMarginMs));
  COT_ASSIGN(const StateUntil later, ReadStateUntil(copy, copy.until.at_ms));
  LateBatchFilter filter(*copy.cut, copy.write);
  COT_TRY(MergeStreams(copy, WithLaterRecords(earlier.rows(), later.rows()), later.windows(),
                       [&filter](const BackupRecord& record) { return filter.Take(record); }));
  for (const std::string& topic : filter.overconsumed()) {
    warnings.push_back(
        fmt::format("A database has consumed records of '{}' that were published after its time, "
                    "and may consume them twice. Another time with --at may avoid that.",
                    topic));
  }
  return Ok();
}

Status CopyPastEvents(PastCopy& copy) {
  COT_ASSIGN(const StateUntil state, ReadStateUntil(copy, copy.until.at_ms));
  copy.same_as_backup = state.windows() == 0;
  if (copy.same_as_backup) return Ok();
  return MergeEvents(copy, state.rows(), state.windows());
}

Status MergeEvents(PastCopy& copy, const StateRows& state, std::uint64_t windows) {
  events::ShardRecord shard;
  for (const auto& [key, row] : state) {
    const bool is_meta = key.starts_with(events::layout::kMeta);
    if (is_meta) {
      COT_ASSIGN(shard, ParseEventRecord<events::ShardRecord>(SplitEventRow(row.bytes).second));
    }
    COT_TRY(copy.write(row.record(/*passing=*/!is_meta)));
  }
  copy.at.revision = static_cast<std::int64_t>(shard.last());
  EventMerge merge(state, shard.last(), copy.write);
  COT_TRY(VisitBackup(copy, [&merge](const BackupRecord& row) { return merge.Take(row.bytes); }));
  if (windows > 0)
    COT_TRY(VisitLogRows(copy, windows, [&](std::string_view row) { return merge.Take(row); }));
  if (!merge.complete()) return Fail(ErrorCode::kDamagedBackup, "the archive lacks events");
  return Ok();
}

// The cluster merges the backup's rows with the later writes and deletions, in any order.
Status CopyPastTables(PastCopy& copy) {
  const std::string schema_key(node::backup::kSchemaKey);
  StateRows base;
  const auto first = [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
    if (record.kind == BackupKind::kTableSchema)
      base[schema_key] = {record.kind, std::string(record.bytes)};
    return false;
  };
  COT_TRY(VisitRecords(copy.backup, copy.from.parts, first));
  COT_ASSIGN(const StateUntil state, ReadStateUntil(copy, copy.until.at_ms, std::move(base)));
  // Writes have their own times, but a change of the schema has only that of its window.
  if (!state.changes_next()) copy.at.at_ms = copy.until.at_ms;
  const auto stored = state.rows().find(schema_key);
  if (stored == state.rows().end()) return Ok();
  auto schema = node::backup::DecodeSchemaRecord(stored->second.bytes);
  if (!schema) return Fail(ErrorCode::kDamagedBackup, "the schema of tables");
  COT_TRY(copy.write(stored->second.record()));
  TableRowWriter rows(std::move(*schema), copy.write);
  COT_TRY(VisitBackup(copy, [&rows](const BackupRecord& record) {
    return record.kind == BackupKind::kTableRow ? rows.Add(record.bytes) : Ok();
  }));
  // A replica that was cut off may have delivered a write in any later window.
  COT_TRY(VisitLogRows(copy, UINT64_MAX, [&](std::string_view row) {
    return GetFixed64(row).value_or(0) <= copy.at.at_ms ? rows.Add(row) : Ok();
  }));
  return rows.Flush();
}

}  // namespace coterie::cli
