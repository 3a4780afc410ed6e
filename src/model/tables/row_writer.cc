#include "model/tables/row_writer.h"

#include <algorithm>

#include "crdt/lww_map.h"

namespace coterie::tables {
namespace {

std::string LiveCell(std::string_view value, const WriteTime& time) {
  const auto state = time.expires_s == 0 ? CellView::State::kLive : CellView::State::kExpiring;
  return EncodeCell({time.timestamp, state, time.expires_s, value});
}

std::string Tombstone(const WriteTime& time) {
  return EncodeCell({time.timestamp, CellView::State::kDeleted, time.now_s, {}});
}

void AddRecord(WriteRequest& request, std::string key, std::uint32_t field, std::string_view cell) {
  crdt::AppendField(request.records.emplace_back(std::move(key)).fields, {field, cell, {}});
}

}  // namespace

void DeletePartition(WriteRequest& request, TableId table, std::string_view partition,
                     const WriteTime& time) {
  AddRecord(request, KindPrefix(table, partition, RecordKind::kPartitionDeletion), kDeletionField,
            Tombstone(time));
}

void DeleteSlice(WriteRequest& request, TableId table, std::string_view partition,
                 const Slice& slice, const WriteTime& time) {
  if (slice.empty()) return;
  AddRecord(request, RangeDeletionKey(table, partition, slice), kDeletionField, Tombstone(time));
}

RowWriter::RowWriter(WriteRequest& request, TableId table, std::string_view partition,
                     std::optional<std::string_view> clustering)
    : request_(request),
      row_(KindPrefix(table, partition, clustering ? RecordKind::kRow : RecordKind::kStaticRow)) {
  row_.append(clustering.value_or(""));
}

RowWriter::~RowWriter() {
  if (fields_.empty()) return;
  std::ranges::sort(fields_);
  std::string& map = request_.records.emplace_back(RowKey(row_)).fields;
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    const bool superseded = i + 1 < fields_.size() && fields_[i + 1].first == fields_[i].first;
    if (!superseded) crdt::AppendField(map, {fields_[i].first, fields_[i].second, {}});
  }
}

void RowWriter::SetMarker(const WriteTime& time) {
  fields_.emplace_back(kLiveField, LiveCell({}, time));
}

void RowWriter::DeleteRow(const WriteTime& time) {
  fields_.emplace_back(kDeletionField, Tombstone(time));
}

void RowWriter::Set(ColumnId column, std::string_view value, const WriteTime& time) {
  fields_.emplace_back(FieldOf(column), LiveCell(value, time));
}

void RowWriter::Delete(ColumnId column, const WriteTime& time) {
  fields_.emplace_back(FieldOf(column), Tombstone(time));
}

void RowWriter::SetElement(ColumnId column, std::string_view path, std::string_view value,
                           const WriteTime& time) {
  AddRecord(request_, ElementKey(row_, column, path), kLiveField, LiveCell(value, time));
}

void RowWriter::DeleteElement(ColumnId column, std::string_view path, const WriteTime& time) {
  AddRecord(request_, ElementKey(row_, column, path), kLiveField, Tombstone(time));
}

void RowWriter::AddToCounter(ColumnId column, std::int64_t amount) {
  request_.counters.push_back({row_, column, amount});
}

void RowWriter::Copy(const Row& row) {
  const auto time_of = [](const Cell& cell) {
    return WriteTime{.timestamp = cell.timestamp, .expires_s = cell.expires_s};
  };
  if (row.marker) SetMarker(time_of(*row.marker));
  for (const Cell& cell : row.cells) {
    if (cell.path) {
      SetElement(cell.column, *cell.path, cell.value, time_of(cell));
    } else {
      Set(cell.column, cell.value, time_of(cell));
    }
  }
}

}  // namespace coterie::tables
