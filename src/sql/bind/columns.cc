// The columns of the logical plan that a statement is bound to.
#include <utility>

#include "sql/bind/binder.h"
#include "sql/expr/collations.h"

namespace coterie::sql {

int Binder::NewPlace(QueryLevel::Computed what) {
  const int place = NewPlace();
  level_->computed[place] = what;
  return place;
}

Binder::Exprs Binder::AddColumns(const std::vector<Column>& columns, logical::Node* node) {
  Exprs out;
  for (const Column& column : columns) {
    node->columns.push_back(NewPlace());
    out.push_back(ColumnSlot(node->columns.back(), column));
  }
  return out;
}

logical::Query Binder::WithValues(NodePtr rows, Exprs values) {
  std::vector<ColumnId> columns;
  Exprs computed;
  for (ExprPtr& value : values) {
    if (value->kind == Expr::Kind::kSlot && rows->outputs.Contains(value->place.slot)) continue;
    columns.push_back(NewPlace());
    computed.push_back(value);
    value = SlotFor(columns.back(), *value);
  }
  return {.root = MakeCompute(std::move(rows), std::move(columns), std::move(computed)),
          .outputs = std::move(values)};
}

logical::Query Binder::ValuesOf(std::vector<Exprs> rows) {
  logical::Node node{.kind = logical::Kind::kValues, .rows = std::move(rows)};
  Exprs outputs;
  for (const ExprPtr& value : node.rows[0]) {
    node.columns.push_back(NewPlace());
    outputs.push_back(Expr::Slot(node.columns.back(), value->type));
  }
  return {.root = Make(std::move(node)), .outputs = std::move(outputs)};
}

}  // namespace coterie::sql
