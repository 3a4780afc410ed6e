#include "model/tables/stale_entries.h"

#include <optional>
#include <utility>

#include "crdt/lww_map.h"
#include "model/tables/cursor.h"
#include "model/tables/token.h"

namespace coterie::tables {
namespace {

constexpr std::size_t kStepsOfLookup = 4;
/// Range deletions sort by their ends, so one that covers a row is nearly always among the next
/// few.
constexpr std::size_t kCheckedDeletionsMax = 32;

}  // namespace

void StaleEntries::NoteFailure() {
  if (!std::exchange(failed_, true)) interrupted_ = found_;
}

std::string StaleEntries::FieldsOf(const std::string& key) {
  steps_ += kStepsOfLookup;
  auto fields = engine_.Get(shard_ + key);
  if (fields) return std::move(*fields).value_or("");
  NoteFailure();
  return {};
}

bool StaleEntries::Supersedes(std::string_view fields, std::uint32_t id, Timestamp written) {
  crdt::LwwReader reader(fields);
  for (crdt::LwwField field; reader.Next(field);) {
    if (field.id != id) continue;
    const std::optional<CellView> cell = DecodeCell(field.value);
    if (!cell || !trusted_.Covers(field.dot) || cell->timestamp < written) return false;
    if (cell->timestamp == written && cell->state != CellView::State::kDeleted) return false;
    if (field.dot.counter > 0) used_.Include(field.dot);
    found_ = true;
    return true;
  }
  return false;
}

bool StaleEntries::IsCovered(std::string_view partition, std::string_view clustering,
                             Timestamp written) {
  const TableId table = source_.table;
  const RecordKind end = source_.is_static ? RecordKind::kRangeDeletion : RecordKind::kStaticRow;
  Cursor cursor(engine_, shard_, KindPrefix(table, partition, RecordKind::kPartitionDeletion),
                KindPrefix(table, partition, end));
  steps_ += kStepsOfLookup;
  if (cursor.Valid() && cursor.record().kind == RecordKind::kPartitionDeletion) {
    if (Supersedes(cursor.fields(), kDeletionField, written)) return true;
    cursor.Next();
  }
  cursor.SkipTo(RangeDeletionKey(table, partition, {.begin = "", .end = std::string(clustering)}));
  for (; cursor.Valid() && cursor.steps() <= kCheckedDeletionsMax; cursor.Next(), ++steps_) {
    const Slice slice = DeletedSlice(cursor.record());
    const bool covers = slice.begin <= clustering && clustering < slice.end;
    if (covers && Supersedes(cursor.fields(), kDeletionField, written)) return true;
  }
  if (!cursor.status()) NoteFailure();
  return false;
}

bool StaleEntries::IsStale(const RecordKey& entry, std::uint32_t field, Timestamp written) {
  const auto target = RowOfEntry(entry.clustering);
  if (!target) return false;
  const auto [partition, clustering] = *target;
  std::optional<ColumnId> column = source_.column ? source_.column : entry.column;
  if (!column && field != kLiveField) column = ColumnOf(field);
  const RecordKind kind = source_.is_static ? RecordKind::kStaticRow : RecordKind::kRow;
  const std::string row = KindPrefix(source_.table, partition, kind).append(clustering);
  const std::string fields = FieldsOf(RowKey(row));
  if (Supersedes(fields, kDeletionField, written)) return true;
  if (column && Supersedes(fields, FieldOf(*column), written)) return true;
  if (column && !entry.path.empty() &&
      Supersedes(FieldsOf(ElementKey(row, *column, entry.path)), kLiveField, written)) {
    return true;
  }
  return IsCovered(partition, clustering, written);
}

}  // namespace coterie::tables
