#include "cql/changes.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/contains.h"
#include "clock/hybrid.h"
#include "cql/row.h"
#include "cql/types/json.h"
#include "cql/types/key.h"
#include "crdt/lww_map.h"
#include "json/writer.h"

namespace coterie::cql {
namespace {

using tables::CellView;
using tables::RecordKind;

json::Value JsonOfValue(const Type& type, std::string_view bytes) {
  // A feed cannot refuse a change, so a value whose JSON is too large appears as a blob.
  CqlResult<std::string> text = ToJson(type, std::string(bytes));
  return json::Value::Raw(text ? std::move(*text) : *ToJson({TypeId::kBlob}, std::string(bytes)));
}

/// Removes the clustering columns from the front of `key`. A bound may have only the first ones.
json::Object TakeClustering(const Table& table, std::string_view& key) {
  json::Object columns;
  for (const Column& column : table.clustering()) {
    if (key.empty() || key.front() == tables::kAfterPrefix) break;
    columns.Add(column.name,
                JsonOfValue(column.type, TakeKey(key, column.type, column.descending)));
  }
  return columns;
}

json::Value JsonOfBound(const Table& table, std::string_view bound, bool is_end) {
  const json::Object columns = TakeClustering(table, bound);
  const bool after = !bound.empty();
  return json::Object{{"clustering", columns}, {"inclusive", after == is_end}};
}

/// The changes of one record. Fields that were written together become one change.
class RecordChanges {
 public:
  RecordChanges(const Table& table, const tables::RecordKey& record, feed::Change base,
                std::vector<feed::Change>& out)
      : table_(table), record_(record), base_(std::move(base)), out_(out) {
    const auto values =
        SplitPartitionKey(tables::PartitionKeyOf(record.partition), table.partition_columns);
    for (const Column& column : table.partition_key())
      key_.Add(column.name, JsonOfValue(column.type, values[column.position]));
    std::string_view clustering = record.clustering;
    if (record.kind == RecordKind::kRow) key_.Merge(TakeClustering(table, clustering));
  }

  Status Render(std::string_view fields) {
    std::map<std::pair<tables::Timestamp, std::uint64_t>, json::Object> written;  // and expiry
    crdt::LwwReader reader(fields);
    for (crdt::LwwField field; reader.Next(field);) {
      const std::optional<CellView> cell = tables::DecodeCell(field.value);
      if (!cell) return Fail(ErrorCode::kMalformed, "a changed cell");
      const auto id = field.id > tables::kLiveField ? tables::ColumnOf(field.id) : record_.column;
      if (id >= tables::kFirstAnnotation) continue;
      if (id >= table_.next_column) return Fail(ErrorCode::kStaleEpoch, "a new column");
      if (id && RangeContains(table_.dropped_columns, *id)) continue;
      const bool deleted = cell->state == CellView::State::kDeleted;
      const std::uint64_t expires_s = deleted ? 0 : cell->ends_s;
      if (record_.column) {
        COT_TRY(AddElement(table_.ColumnById(*record_.column), *cell));
      } else if (field.id == tables::kDeletionField) {
        Add(Scope(), cell->timestamp, 0, nullptr);
      } else if (json::Object& columns = written[{cell->timestamp, expires_s}]; id) {
        const Column& column = table_.ColumnById(*id);
        columns.Add(column.name, deleted ? json::Value() : JsonOfValue(column.type, cell->value));
      }
    }
    for (const auto& [time, columns] : written) Add(Scope(), time.first, time.second, &columns);
    return Ok();
  }

 private:
  json::Object Scope() const {
    if (record_.kind == RecordKind::kPartitionDeletion) return {{"scope", "partition"}};
    if (record_.kind == RecordKind::kStaticRow) return {{"scope", "static"}};
    if (record_.kind == RecordKind::kRow) return {{"scope", "row"}};
    const tables::Slice slice = tables::DeletedSlice(record_);
    return {{"scope", "range"},
            {"from", JsonOfBound(table_, slice.begin, false)},
            {"to", JsonOfBound(table_, slice.end, true)}};
  }

  Status AddElement(const Column& column, const CellView& cell) {
    const Type& type = column.type;
    std::string_view path = record_.path;
    json::Value element = JsonOfValue({TypeId::kBlob}, path);
    const Type* value_type = type.parts.empty() ? &type : &type.parts.back();
    if (type.id == TypeId::kUser) {
      const auto field = static_cast<std::size_t>(DecodeInteger(path));
      if (field >= type.fields.size()) return Fail(ErrorCode::kStaleEpoch, "a new field");
      element = type.fields[field];
      value_type = &type.parts[field];
    } else if (type.id == TypeId::kSet || type.id == TypeId::kMap) {
      element = JsonOfValue(type.parts.front(), TakeKey(path, type.parts.front()));
    }
    const json::Object scope{{"scope", "element"}, {"column", column.name}, {"element", element}};
    if (cell.state == CellView::State::kDeleted) {
      Add(scope, cell.timestamp, 0, nullptr);
      return Ok();
    }
    const std::string_view value =
        type.id == TypeId::kMap ? ElementValue(type, cell.value) : cell.value;
    const json::Object columns{
        {column.name, type.id == TypeId::kSet ? element : JsonOfValue(*value_type, value)}};
    Add(scope, cell.timestamp, cell.ends_s, &columns);
    return Ok();
  }

  /// `columns` null: a deletion. Those of a snapshot are reported too, since they hide older
  /// writes.
  void Add(json::Object mutation, tables::Timestamp timestamp, std::uint64_t expires_s,
           const json::Object* columns) {
    mutation.Add({{"timestamp", timestamp}, {"table_id", table_.version.id}});
    if (expires_s != 0) mutation.Add("expires_s", expires_s);
    feed::Change& change = out_.emplace_back(base_);
    change.set_key(key_.text());
    change.set_mutation(mutation.text());
    if (columns == nullptr) change.set_scanned(false);
    if (columns != nullptr) change.set_after(json::Object(key_).Merge(*columns).text());
    if (!change.scanned()) change.set_before(key_.text());
  }

  const Table& table_;
  const tables::RecordKey& record_;
  const feed::Change base_;
  std::vector<feed::Change>& out_;
  json::Object key_;
};

}  // namespace

Status ChangeRenderer::operator()(const placement::Keyspace& stored,
                                  const leaderless::ChangesReply::Change& record, bool scanned,
                                  std::vector<feed::Change>& out) {
  if (keyspace_.revision != stored.schema->revision) {
    CqlResult<Keyspace> decoded = DecodeSchema(stored);
    if (!decoded) return Fail(ErrorCode::kMalformed, decoded.error().message);
    keyspace_ = std::move(*decoded);
  }
  const std::optional<tables::RecordKey> key = tables::ParseRecordKey(record.cell);
  if (!key || !record.text) return Fail(ErrorCode::kMalformed, "a changed record");
  if (key->table >= keyspace_.next_table) return Fail(ErrorCode::kStaleEpoch, "a new table");
  const auto table = std::ranges::find(keyspace_.tables, key->table,
                                       [](const auto& entry) { return entry.second.version.id; });
  if (table == keyspace_.tables.end()) return Ok();  // an index, the batch log, or a dropped table
  feed::Change base;
  base.set_table(table->first);
  base.set_scanned(scanned);
  base.set_at(record.at);
  base.set_time_ms(clock::PhysicalMs(clock::HybridTime(record.at)));
  return RecordChanges(table->second, *key, std::move(base), out).Render(*record.text);
}

}  // namespace coterie::cql
