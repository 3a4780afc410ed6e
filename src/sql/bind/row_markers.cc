#include "sql/bind/row_markers.h"

#include <utility>

#include "sql/expr/collations.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

ExprPtr FirstNotNullColumn(const Table& table, ColumnId first, bool with_descendants) {
  // Unlike a partition, a child may drop NOT NULL.
  if (table.is_system() || (with_descendants && !table.is_partitioned())) return nullptr;
  for (int i = 0; i < table.stored.columns_size(); ++i) {
    const catalog::Column& column = table.stored.columns(i);
    if (column.not_null() && !column.dropped()) return ColumnSlot(first + i, column);
  }
  return nullptr;
}

}  // namespace

ExprPtr FindRowMarker(const logical::Node& rows) {
  using enum logical::Kind;
  const logical::Node* node = &rows;
  while (node->kind == kCompute || node->kind == kFilter || node->kind == kBarrier ||
         (node->kind == kJoin && node->join != JoinKind::kFull)) {
    node = node->input().get();
  }
  if (node->kind != kScan) return nullptr;
  return FirstNotNullColumn(*node->scan->table, node->scan->first, node->scan->tree != nullptr);
}

// A computed marker is the last choice, because it keeps a subquery from being merged with the
// join.
void AddRowMarker(Source* source, ColumnIds& ids) {
  const Places places = source->places;
  if (source->marker == nullptr && source->table != nullptr)
    source->marker = FirstNotNullColumn(*source->table, places.first, source->tree != nullptr);
  if (source->marker != nullptr) return;
  if (source->gives_keys) {
    source->reads_keys = true;
    source->marker = Expr::Slot(places.first + places.count, type_oid::kBytea, -1, "key");
  } else {
    source->marker = Expr::Slot(ids.Take(), type_oid::kBool, -1, "found");
  }
}

logical::NodePtr WithRowMarker(logical::NodePtr rows, const Source& source) {
  if (source.marker == nullptr || rows->outputs.Contains(source.marker->place.slot)) return rows;
  return MakeCompute(std::move(rows), {source.marker->place.slot},
                     {Expr::Constant(type_oid::kBool, Datum(true))});
}

ExprPtr MakeOptionalRow(ExprPtr marker, ExprPtr row) {
  const Oid type = row->type;
  ExprPtr found = Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, {std::move(marker)});
  ExprPtr out = Expr::Make(Expr::Kind::kCase, type,
                           {std::move(found), std::move(row), Expr::Constant(type, Datum())});
  out->joined = true;
  return out;
}

ExprPtr WithoutRowMarker(const ExprPtr& value) {
  return value->kind == Expr::Kind::kCase && value->joined ? value->arguments[1] : value;
}

}  // namespace coterie::sql
