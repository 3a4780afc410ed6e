#pragma once

#include <span>
#include <vector>

#include "sql/plan/expression.h"

/// Proves that a condition follows from others, as a partial index requires. False always means
/// that no proof was found.
namespace coterie::sql {

class Estimator;

/// Whether `condition` is true for every row for which all of `wanted` are.
bool IsImplied(const Expr& condition, const std::vector<ExprPtr>& wanted);

namespace indexing {

/// The same for conditions in normal form (normal_form.h). `estimator`, unless null, compares
/// parameters with constants.
bool Implies(std::span<const ExprPtr> known, const ExprPtr& goal, Estimator* estimator);

/// Whether `condition` cannot be true while `value` is NULL.
bool ExcludesNull(const Expr& condition, const Expr& value);

}  // namespace indexing
}  // namespace coterie::sql
