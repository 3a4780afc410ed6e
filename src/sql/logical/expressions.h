#pragma once

#include <functional>
#include <span>
#include <vector>

#include "sql/catalog/column_set.h"
#include "sql/logical/operands.h"

/// Questions about the expressions of a logical plan, and changes to them. No function changes an
/// expression in place, since others may share it.
namespace coterie::sql {

/// All of which must hold, taken apart at AND.
std::vector<ExprPtr> Conjuncts(std::span<const ExprPtr> conditions);
/// The other way round.
Condition Joined(std::vector<ExprPtr> conjuncts);
/// The arms of an OR, and of those within it; the condition itself if it is none.
std::vector<ExprPtr> Disjuncts(const ExprPtr& condition);
/// `a` and `b` must be of types that compare as `type`.
ExprPtr MakeComparison(Comparison comparison, Oid type, ExprPtr a, ExprPtr b);

/// Adds the columns that it looks at, also from within its subqueries.
void AddColumns(const Expr& expression, ColumnSet* out);
ColumnSet ColumnsOf(const Expr& expression);
ColumnSet ColumnsOf(std::span<const ExprPtr> expressions);
/// The column that it is, also behind a cast that changes nothing, as from varchar to text; -1:
/// none.
ColumnId ColumnOf(const Expr& expression);

/// Whether it is NULL whenever all of the columns are.
bool PropagatesNulls(const Expr& expression, const ColumnSet& columns);
/// Whether it is NULL or false whenever all of the columns are NULL.
bool RejectsNulls(const Expr& condition, const ColumnSet& columns);
/// Whether nothing but its result tells anything of the columns' values: no error and no effect.
bool IsLeakproof(const Expr& expression, const ColumnSet& columns);

/// The same with the values in place of the columns. Null: that would repeat a subquery or a
/// volatile call, reach into a subquery, or make it very large.
ExprPtr Substitute(const ExprPtr& expression, std::span<const ColumnId> columns,
                   std::span<const ExprPtr> values);
/// The same with each argument replaced; `expression` itself if none changes.
ExprPtr MapArguments(const ExprPtr& expression, const std::function<ExprPtr(const ExprPtr&)>& map);

}  // namespace coterie::sql
