#pragma once

#include <optional>
#include <span>
#include <vector>

#include "sql/estimate/estimator.h"

namespace coterie::sql {

/// Takes conditions apart into questions about single columns. Unless it knows better, it takes
/// columns to be independent.
class Estimator::Conditions {
 public:
  /// Both outlive it. `own`: the columns of the rows that are tested; null: all.
  Conditions(Estimator& estimator, const ColumnSet* own) : estimator_(estimator), own_(own) {}

  double ShareOf(const ExprPtr& condition);
  double ShareOfAll(std::span<const ExprPtr> conjuncts);

 private:
  /// A subject that is compared with a value which is the same for all rows.
  struct Restriction {
    Subject subject;
    Comparison comparison;
    ExprPtr value;
  };
  struct Range {
    Subject subject;
    const Restriction* low = nullptr;
    const Restriction* high = nullptr;
  };
  /// A column that a conjunct equates with something, and that conjunct's share.
  struct Equated {
    Subject subject;
    std::size_t conjunct;
  };

  bool IsOwn(const Expr& value) const;
  std::optional<Subject> OwnSubject(const Expr& value);
  std::optional<Restriction> RestrictionOf(const Expr& condition);
  double ShareOfEqual(const Subject& subject, const ExprPtr& value);
  double ShareOfRange(const Range& range);
  double ShareOfRestriction(const Restriction& restriction);
  double ShareOfComparison(const ExprPtr& condition, Comparison comparison);
  double ShareOfEquality(const ExprPtr& condition);
  double ShareOfQuantified(const ExprPtr& condition);
  double ShareOfTest(const ExprPtr& condition);
  double ShareOfCase(const Expr& condition);
  double ShareOfCall(const ExprPtr& condition);
  /// Nullopt: no inverted index has the keys that the condition asks for.
  std::optional<double> ShareByKeys(const ExprPtr& condition);
  /// Tries the condition on the known values of its only subject, if it has one.
  double ShareByTrying(const ExprPtr& condition, double fallback);
  /// The columns of a unique index depend on each other: together they select one row.
  void ApplyUniqueKeys(std::span<const Equated> equated, std::vector<double>* shares);
  /// So may those of a statistics object, up to selecting as much as the rarest one alone.
  void ApplyStatisticsObjects(std::span<const Equated> equated, std::vector<double>* shares);

  Estimator& estimator_;
  const ColumnSet* const own_;
};

}  // namespace coterie::sql
