#pragma once

#include <optional>

#include "sql/rewrite/rewriter.h"

/// The rules, one in each file. Each gives a tree with the same rows in all columns that anything
/// above looks at, and works on the tree's subqueries too.
namespace coterie::sql {

/// Applies the rules that the options allow, in their order.
logical::Query Rewrite(logical::Query query, Rewriter& rewriter);

/// Puts a WITH query without side effects where it is read, if that is in one place or it is NOT
/// MATERIALIZED.
logical::NodePtr InlineWith(const logical::NodePtr& root, Rewriter& rewriter);

/// Replaces the columns of views and subqueries that only rename others by those.
logical::Query RemoveAliases(const logical::Query& query, Rewriter& rewriter);
/// Moves the computed columns of views and subqueries above joins and filters, so that their tables
/// are joined in any order with those around them.
logical::NodePtr PullUpComputes(const logical::NodePtr& root, Rewriter& rewriter);

/// Computes immutable expressions of constants, moves NOT inward, and simplifies AND, OR and CASE.
logical::NodePtr FoldConstants(const logical::NodePtr& root, Rewriter& rewriter);
/// The expressions of indexes and partition keys must stay equal to those of the statement.
void FoldIndexForms(logical::Scan* scan, Estimator& estimator);
ExprPtr FoldedValue(const ExprPtr& value, Estimator& estimator);

/// (a AND b) OR (a AND c) becomes a AND (b OR c).
logical::NodePtr FactorOr(const logical::NodePtr& root, Rewriter& rewriter);
/// What an OR implies for some columns alone; null: nothing.
ExprPtr ImpliedByOr(const ExprPtr& condition, const ColumnSet& columns);

/// Turns EXISTS, NOT EXISTS and IN of WHERE into semi-joins and anti-joins, and LATERAL subqueries
/// into ordinary joins.
logical::NodePtr UnnestSubqueries(const logical::NodePtr& root, Rewriter& rewriter);
/// The tree without the conditions that look at `columns`, which are added to `conditions`. Null:
/// it looks at them elsewhere, or those conditions cannot be tested last.
logical::NodePtr LiftConditions(const logical::NodePtr& node, const ColumnSet& columns,
                                logical::Exprs* conditions, Rewriter& rewriter);
/// The part of an EXISTS subquery that decides whether it has a row.
logical::NodePtr ExistenceOf(logical::NodePtr node);

/// Makes an outer join an inner one where a condition above it drops the rows that it adds.
logical::NodePtr ReduceOuterJoins(const logical::NodePtr& root, Rewriter& rewriter);

/// Tests the tree's conditions, and these on its rows, as far down as possible.
logical::NodePtr PushFilters(const logical::NodePtr& node, logical::Exprs conditions,
                             Rewriter& rewriter);
/// From a = b and a = 5 follows b = 5. Gives such conditions on `targets` that follow from `known`
/// and are not among them. What does not look at `columns` counts as a constant.
logical::Exprs ImpliedConstants(const logical::Exprs& known, const ColumnSet& columns,
                                const ColumnSet& targets);

/// Turns a correlated aggregate or EXISTS that no index serves into a join with all its groups.
logical::NodePtr Decorrelate(const logical::NodePtr& root, Rewriter& rewriter);

/// Has min and max read one end of an index.
logical::NodePtr ReadMinMax(const logical::NodePtr& root, Rewriter& rewriter);

/// Repeats ORDER BY and LIMIT in the inputs of UNION ALL. Elsewhere they reach the tables as a
/// Goal.
logical::NodePtr PushLimits(const logical::NodePtr& root, Rewriter& rewriter);

/// Removes the values, aggregates and left joins that nothing looks at.
logical::Query PruneColumns(const logical::Query& query, Rewriter& rewriter);

}  // namespace coterie::sql
