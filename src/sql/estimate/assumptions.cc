#include "sql/estimate/assumptions.h"

#include <algorithm>

#include "sql/mutants.h"

namespace coterie::sql {

bool Assumptions::HoldForTables(const TransactionStatistics& statistics) const {
  constexpr double kFewRows = 10;
  return std::ranges::all_of(tables, [&statistics](const OfTable& one) {
    const TableEstimate& then = one.estimate;
    const TableEstimate now = statistics.EstimateOf(*one.table);
    return now.statistics == then.statistics && now.analyzed == then.analyzed &&
           std::max(now.rows, then.rows) <= (2 * std::min(now.rows, then.rows)) + kFewRows;
  });
}

bool Assumptions::HoldForValues(ConstantEvaluator& evaluator) const {
  const auto has_same_value = [&evaluator](const OfCondition& one) {
    const std::optional<Datum> now = evaluator.ValueOf(one.condition);
    if (!now || now->is_null() != one.value.is_null()) return false;
    return now->is_null() || now->boolean() == one.value.boolean();
  };
  const auto is_near = [&evaluator](const OfEstimate& one) {
    return !one.probe.AreFarApart(one.result, one.probe.Measure(evaluator));
  };
  return (std::ranges::all_of(conditions, has_same_value) || COT_SQL_MUTANT(kDecidedForEver)) &&
         std::ranges::all_of(estimates, is_near);
}

}  // namespace coterie::sql
