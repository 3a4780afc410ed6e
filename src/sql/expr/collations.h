#pragma once

#include <functional>
#include <string_view>

#include "coterie/sql.pb.h"
#include "sql/expr/expression.h"
#include "sql/session.h"

// Collations end in the binder: where texts are compared by an ICU collation, it compares their
// sort keys instead. So the planner, the executor and the shards only ever compare bytes.

namespace coterie::sql {

/// A slot for a table's column, with its name, type and collation.
ExprPtr ColumnSlot(int place, const catalog::Column& column);
/// The same for a column of a query.
ExprPtr ColumnSlot(int place, const Column& column);
/// A copy of `value` that has the collation, unless it has that already.
ExprPtr WithCollation(ExprPtr value, Derivation collation);

/// The collation of an operation whose operands derive `derived`. In place of the default it is "C"
/// for a name, and 0, which stands for no rules at all, unless they are texts with sort keys.
Oid EffectiveCollation(Derivation derived, const Expr& first, const Expr& last);

/// The sort key of `value`. Requires: HasSortKeys of its type.
ExprPtr MakeSortKey(ExprPtr value, std::string_view locale, bool nondeterministic);
/// `value`, or its cast or sort key if the keys of an index or a partition hold that.
ExprPtr KeyExpressionOf(const catalog::IndexPart& part, ExprPtr value);
bool IsSortKey(const Expr& expression);
/// The value that it is the sort key of; any other expression itself.
const ExprPtr& WithoutSortKey(const ExprPtr& expression);
/// Such keys are equal exactly when the values are, so they can serve a plain equality.
bool IsDeterministicSortKey(const Expr& expression);
/// The sort key of a value, or of each element of an array, by the collation of `key`.
ExprPtr SortKeyLike(const Expr& key, ExprPtr value);
/// Visits each ICU locale that the expression's result depends on.
void ForEachLocale(const Expr& expression, const std::function<void(std::string_view)>& visit);

/// The argument that tells a function of types/collation/collated.h its locale.
ExprPtr LocaleArgument(std::string_view locale);
/// A call of a function that only the binder calls.
ExprPtr InternalCall(const Function& function, Oid result, std::vector<ExprPtr> arguments);

}  // namespace coterie::sql
