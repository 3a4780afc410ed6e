#pragma once

#include <map>
#include <optional>
#include <span>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "sql/estimate/assumptions.h"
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
  /// How many times fewer combinations the values have than independent ones would, as far as
  /// statistics objects tell. At least 1.
  double RedundancyOf(std::span<const ExprPtr> values);
  /// The count of a LIMIT or OFFSET, or the length of an array; nullopt: not known, or NULL.
  std::optional<double> Magnitude(const ExprPtr& value);

  /// The value of an immutable expression of constants, if that is quickly had and no error.
  std::optional<Datum> Fold(const ExprPtr& expression);
  /// The value (true, false or NULL) of an immutable condition of constants and parameters;
  /// nullopt: not known. The plan is then used only with parameters for which it has that value.
  std::optional<Datum> Decide(const ExprPtr& condition);

  const SessionState& session() const { return session_; }
  Assumptions& assumptions() { return assumptions_; }
  /// What its answers have assumed. It is not to be asked any more.
  Assumptions TakeAssumptions() { return std::move(assumptions_); }

 private:
  class Conditions;  // selectivity.h

  struct Source {
    ColumnId first;
    TablePtr table;
    struct IndexExpression {
      ExprPtr value;
      Oid index;
      int part;
    };
    std::vector<IndexExpression> expressions{};
    /// A part of an inverted index that has statistics of keys.
    struct Keyed {
      KeyedValue value;
      Oid index;
      int part;
    };
    std::vector<Keyed> keyed{};
  };
  /// What an expression is a value of: a table's column or an index expression.
  struct Subject {
    Distribution distribution;
    const Table* table;
    ColumnId source;   // the first column of its scan
    int column;        // of the table; -1: it is an expression
    const Expr* bare;  // the part of the expression that is within casts
  };

  /// Columns whose combinations a statistics object has counted.
  struct Correlated {
    std::vector<std::size_t> members{};  // positions among the subjects
    double redundancy = 1;
  };
  /// Disjoint groups, those with the most redundancy first.
  std::vector<Correlated> CorrelatedAmong(std::span<const Subject> subjects);

  /// Null: it is no table's.
  const Source* SourceOf(ColumnId column) const;
  /// Valid until the next call. Requires: it is a stored table.
  const TableEstimate& EstimateOf(const Table& table);
  std::optional<Subject> SubjectOf(const Expr& value);
  std::optional<Subject> SubjectOfColumn(const Source& source, const Expr& column);
  std::optional<Subject> SubjectOfTid(const Expr& tid);
  std::optional<Subject> SubjectOfExpression(const Expr& value);
  Distribution DistributionOf(const Table& table, Oid type, const ColumnStatistics* statistics);
  /// Notes the result as an assumption if it may be another one next time. `identity`: the
  /// expression that it is about, if the probe's own is made for it.
  double Measure(const Probe& probe, const ExprPtr& identity = nullptr);

  SessionState& session_;
  ConstantEvaluator evaluator_;
  std::vector<Source> sources_;  // by their first columns
  std::unordered_map<ColumnId, ExprPtr> computed_;
  // The join search asks the same again and again.
  using ProbeKey = std::tuple<Probe::Kind, const ColumnStatistics*, double, ExprPtr, ExprPtr, int>;
  std::map<ProbeKey, double> measured_;
  Assumptions assumptions_;
};

}  // namespace coterie::sql
