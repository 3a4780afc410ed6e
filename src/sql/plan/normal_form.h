#pragma once

#include <optional>

#include "sql/estimate/estimator.h"

/// Gives the many ways to write a condition the few shapes that index selection knows.
namespace coterie::sql::indexing {

/// A condition that is true for the same rows; it may be false where `condition` is NULL, or the
/// other way round. NOT is pushed down, a row comparison is an OR, and a boolean column or a list
/// of one value is a comparison. `estimator`, unless null, decides the parts that have no columns.
/// Requires: it is not volatile.
ExprPtr Normalized(const ExprPtr& condition, Estimator* estimator);

/// What a kCompare tests, or a kCall or kAny whose operator compares two types that sort together:
/// dates and timestamps, the two floating-point types, name and text. Nullopt: none of those.
std::optional<Comparison> ComparisonIn(const Expr& expression);

bool IsDateOrTimestamp(Oid type);

/// Without casts between varchar and text, which change nothing.
const Expr& WithoutRelabeling(const Expr& expression);

bool IsBooleanConstant(const Expr& expression, bool value);

}  // namespace coterie::sql::indexing
