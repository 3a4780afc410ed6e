#pragma once

#include <cstdint>

#include "sql/estimate/constant_evaluator.h"
#include "sql/expr/indexed_call.h"
#include "sql/stats/distribution.h"

namespace coterie::sql {

/// An estimate that needs the values of expressions without columns. It can be repeated with other
/// parameters, or at another time.
struct Probe {
  enum class Kind : std::uint8_t {
    kEqual,  ///< the share of rows that equal `value`
    kAnyOf,  ///< or any element of the array `value`
    kRange,  ///< between `value` and `high`, of which one may be null
    /// For which the condition `value` holds, whose only column is place 0. `high` is the pattern
    /// if the condition is a LIKE of that column.
    kMatch,
    kKeys,       ///< whose keys match what `operation` makes of `value` (key_statistics.h)
    kTruth,      ///< 1 if the condition `value` holds, else 0
    kMagnitude,  ///< the number or the length of the array `value`; infinite if not known
  };

  Kind kind;
  Distribution of{};
  ExprPtr value{};
  ExprPtr high{};
  KeyOperation operation{};
  bool low_inclusive = false;
  bool high_inclusive = false;
  double fallback = default_share::kUnknown;  ///< the result if a value cannot be computed

  double Measure(ConstantEvaluator& evaluator) const;
  /// Whether a plan that was made for one result may be far from the best for the other.
  bool AreFarApart(double a, double b) const;
};

}  // namespace coterie::sql
