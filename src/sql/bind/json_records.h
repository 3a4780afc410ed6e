#pragma once

#include "sql/plan/expression.h"

namespace coterie::sql {

/// Whether it is a call of json[b]_populate_record[set] or json[b]_to_record[set].
bool IsJsonRecordCall(const Expr& expression);

/// Such a call under a column definition list, which gives the fields where no record does. Any
/// other expression is returned as it is.
SqlResult<ExprPtr> WithRecordShape(ExprPtr call, const RowShapePtr& shape);

}  // namespace coterie::sql
