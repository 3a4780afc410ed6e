#pragma once

#include <optional>
#include <span>

#include "sql/logical/node.h"

namespace coterie::sql {

struct SessionState;

/// Answers the planner's questions from the tables' statistics, for one statement, and records what
/// the answers assumed. Expressions are those of a logical plan. It never waits and never fails.
class Estimator {
 public:
  /// Both outlive it. `parameters` null: their values are not known yet.
  Estimator(SessionState& session, const Row* parameters);

  /// Tells it which table the columns of a scan are of. May be repeated.
  void AddScan(const logical::Scan& scan);
  /// Tells it that a column has the values of an expression. May be repeated.
  void AddColumn(ColumnId column, const ExprPtr& value);

  /// At least 1.
  double RowsOf(const Table& table);
  /// The share of rows with the columns `own` for which all conjuncts hold, above 0 and at most 1.
  /// Other columns stand for values that are not known. Two bounds of one range count as that
  /// range.
  double Selectivity(std::span<const ExprPtr> conjuncts, const ColumnSet& own);
  /// The share of all combinations of rows for which a condition over several inputs holds.
  double JoinSelectivity(const ExprPtr& condition);
  /// How many values other than NULL it has in the whole of its tables; nullopt: not known.
  std::optional<double> DistinctValues(const ExprPtr& value);
  /// The count of a LIMIT or OFFSET, or the length of an array; nullopt: not known, or NULL.
  std::optional<double> Magnitude(const ExprPtr& value);

  /// The value of an immutable expression of constants, if that is quickly had and no error.
  std::optional<Datum> Fold(const ExprPtr& expression);
  /// The value (true, false or NULL) of an immutable condition of constants and parameters;
  /// nullopt: not known. The plan is then used only with parameters for which it has that value.
  std::optional<Datum> Decide(const ExprPtr& condition);
};

}  // namespace coterie::sql
