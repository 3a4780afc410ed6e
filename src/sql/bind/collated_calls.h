#pragma once

#include "sql/catalog/collations.h"
#include "sql/plan/expression.h"

// The built-in functions whose results depend on a collation, other than the comparisons.

namespace coterie::sql {

bool DependsOnCollation(const Expr& call);
/// A call, ANY, ALL, GREATEST or LEAST by these rules. It may change `call` in place. Error: 0A000.
SqlResult<ExprPtr> CollatedCall(ExprPtr call, const CollationRules& rules);

}  // namespace coterie::sql
