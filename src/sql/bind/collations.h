#pragma once

#include "coterie/sql.pb.h"
#include "sql/plan/expression.h"

namespace coterie::sql {

/// A slot for a table's column, with its name, type and collation.
inline ExprPtr ColumnSlot(int place, const catalog::Column& column) {
  return Expr::Slot(place, column.type(), column.modifier(), column.name());
}

}  // namespace coterie::sql
