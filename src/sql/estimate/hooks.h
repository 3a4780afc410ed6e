#pragma once

#include <memory>
#include <optional>
#include "sql/expr/expression.h"
#include "sql/hooks.h"

namespace coterie::sql {

struct SessionState;

/// The part of the executor that a ConstantEvaluator uses.
class ConstantExecution {
 public:
  virtual ~ConstantExecution() = default;
  /// See ConstantEvaluator::ValueOf.
  virtual std::optional<Datum> ValueOf(const ExprPtr& expression, const Datum& column) = 0;
  virtual const CallContext& context() const = 0;
};

struct EstimateHooks {
  /// See run/constant_execution.h.
  std::unique_ptr<ConstantExecution> (&begin_execution)(SessionState& session,
                                                        const Row* parameters);
};

}  // namespace coterie::sql
