#pragma once

#include <optional>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

/// Replaces the call of a SQL function by its body, where that gives the same result. The planner
/// can then use indexes for it and send it to the shards. A body that cannot be bound is not
/// inlined, so its error comes only if the function is called.
class RoutineInliner {
 public:
  using Exprs = std::vector<ExprPtr>;

  explicit RoutineInliner(Binder& binder) : binder_(binder) {}

  /// Of a function whose body is `SELECT expression`. Null: it is to be called.
  SqlResult<ExprPtr> AsExpression(const RoutineCall& call, const Exprs& arguments);
  /// Of a set-returning function in FROM that is one SELECT and is not volatile. The query has the
  /// call's columns, or one if it has none. Nullopt: it is to be called.
  SqlResult<std::optional<Query>> AsQuery(const RoutineCall& call, const Exprs& arguments);

 private:
  struct Body {
    std::string_view text;
    Parsed parsed;
    const catalog::Bindings* bindings;
  };
  std::optional<Body> OnlySelectOf(const catalog::Function& function) const;
  void Enter(const catalog::Function& function, Variables* variables, Binder* inner);

  Binder& binder_;
};

}  // namespace coterie::sql
