#pragma once

#include <functional>
#include <span>
#include <unordered_map>
#include <vector>

#include "sql/logical/node.h"
#include "sql/plan/write.h"

namespace coterie::sql {

/// Where the columns of a logical plan are in the wide row of one Level, while its steps are made.
/// A column has a place only if something looks at it.
class Layout {
 public:
  /// Plans the query of a kSubquery expression, to be opened with a row of that layout.
  using PlanSubquery = std::function<PlanPtr(const Expr& subquery, Layout& around)>;

  /// `outer`: of the row that the Level is opened with; null: none. Both outlive it.
  Layout(Layout* outer, const PlanSubquery& plan_subquery)
      : outer_(outer), plan_subquery_(plan_subquery) {}
  Layout(const Layout&) = delete;
  Layout& operator=(const Layout&) = delete;

  /// Gives the column the next place, so that places of consecutive calls are consecutive.
  int Add(ColumnId column);
  /// The same for each.
  Places Add(std::span<const ColumnId> columns);
  /// Has the column use the place of another, of which it takes the role in some rows. Adding it
  /// then gives that place.
  void Share(ColumnId column, int place) { shared_[column] = place; }
  /// In this row; -1: it has none.
  int PlaceOf(ColumnId column) const;
  /// The keys with places instead of columns.
  std::vector<SortKey> AtPlaces(std::vector<SortKey> keys) const;
  int width() const { return static_cast<int>(columns_.size()); }
  Layout* outer() const { return outer_; }

  /// The expression over places, with its subqueries planned. Null stays null. Requires: all its
  /// columns have been added, here or further out.
  ExprPtr Lower(const ExprPtr& expression);
  std::vector<ExprPtr> Lower(std::span<const ExprPtr> expressions);
  /// The same for conjuncts. Those with subqueries are tested last.
  Condition LowerCondition(std::span<const ExprPtr> conjuncts);

 private:
  Place Find(ColumnId column) const;
  ExprPtr LowerSubquery(const ExprPtr& subquery);

  Layout* const outer_;
  const PlanSubquery& plan_subquery_;
  std::vector<ColumnId> columns_;             // by place
  std::unordered_map<ColumnId, int> places_;  // only of a row that is too wide to be searched
  std::unordered_map<ColumnId, int> shared_;  // see Share
  // A subquery that several expressions share is run once for a row, if it stays one expression.
  std::unordered_map<ExprPtr, ExprPtr> subqueries_;
  std::unordered_map<int, ExprPtr> constants_;  // by logical::Query::id
};

}  // namespace coterie::sql
