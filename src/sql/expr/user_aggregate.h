#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sql/expr/expression.h"

namespace coterie::sql {

/// A call of an aggregate that CREATE AGGREGATE has defined, with its polymorphic types resolved.
/// It does not move, because `listed` points into it.
struct UserAggregate {
  /// With its schema, so that nothing takes it for a built-in aggregate of that name.
  std::string name{};
  /// What FunctionCall::aggregate points to. Its `begin` is null: see
  /// run/aggregate/user_aggregate_state.h.
  Aggregate listed{};

  Datum initial{};
  /// The next state, over a row of the state and the arguments.
  std::vector<ExprPtr> transition{};
  /// The transition function skips a row with a NULL. Without an initial value, the first argument
  /// of the first other row becomes the state.
  bool strict = false;
  /// The result, over a row of the state. Empty: the state is the result.
  std::vector<ExprPtr> result{};

  /// For window frames whose beginning moves [PG15 §38.12.1]. Null: it has no such form.
  std::unique_ptr<UserAggregate> moving{};
  /// Of that form: like `transition`, but it takes a row out again. NULL: it cannot.
  std::vector<ExprPtr> inverse{};
};

}  // namespace coterie::sql
