#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "sql/expr/expression.h"

namespace coterie::sql {

class ConstantExecution;
struct SessionState;

/// What the value of an expression depends on, each more than the one before.
enum class Dependence : std::uint8_t {
  kNothing,
  kParameters,
  kSession,  ///< its settings, its catalog or the clock
  kRows,     ///< or it is volatile, or has a subquery: it cannot be computed before execution
};
/// `of_columns`: what a column counts as.
Dependence DependenceOf(const Expr& expression, Dependence of_columns = Dependence::kRows);

/// Computes expressions while a plan is made or chosen. It never waits, fails or has an effect.
class ConstantEvaluator {
 public:
  /// Both outlive it. `parameters` null: their values are not known.
  ConstantEvaluator(SessionState& session, const Row* parameters);
  ConstantEvaluator(const ConstantEvaluator&) = delete;
  ConstantEvaluator& operator=(const ConstantEvaluator&) = delete;
  ~ConstantEvaluator();

  /// Nullopt: it fails, is costly, or needs parameters that are not known. `column`: the value of
  /// place 0. Requires: it has no other column, no subquery and nothing volatile.
  std::optional<Datum> ValueOf(const ExprPtr& expression, const Datum& column = {});
  const CallContext& context();

 private:
  SessionState& session_;
  const Row* const parameters_;
  std::unique_ptr<ConstantExecution> run_;  // null until something has to be computed
};

}  // namespace coterie::sql
