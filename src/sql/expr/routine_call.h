#pragma once

#include <memory>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/expr/expression.h"
#include "sql/session.h"

namespace coterie::sql {

/// A call of a user's function or procedure, with its polymorphic types resolved. It belongs to a
/// plan, and so to one session and one version of the catalog.
struct RoutineCall {
  FunctionPtr function;
  /// Of function->arguments(), the input parameters. A call has a value for each, in that order:
  /// defaults are filled in, and VARIADIC arguments are one array.
  std::vector<Oid> types{};
  Oid result = 0;  ///< of a set-returning function: the type of each row
  /// The fields of a composite result: those of its type, the OUT parameters, or the caller's
  /// column definition list. Empty: the result is a scalar, or a record of any fields. A procedure
  /// with OUT parameters has them here, even if there is only one.
  std::vector<Column> columns{};
  Oid collation = 0;  ///< of the arguments, which the parameters take; 0: the default
  /// An operator with ANY or ALL. The arguments are then the left operand, an array of right
  /// operands, and true for ANY.
  bool quantified = false;
  /// What Expr::session points to.
  SessionFunction session{};
  /// For the language, which need not look up its compiled function again. It is weak because a
  /// recursive function's plans own calls of that function.
  mutable std::weak_ptr<void> compiled{};
  mutable RowShapePtr shape{};  ///< of `columns`, once RecordOfResult has needed it
};
using RoutineCallPtr = std::shared_ptr<const RoutineCall>;

/// A call as a kSession expression.
ExprPtr MakeRoutineCall(RoutineCall call, std::vector<ExprPtr> arguments);

/// CALL, once it is bound.
struct ProcedureCall {
  RoutineCallPtr routine;
  std::vector<ExprPtr> arguments{};  ///< one for each of routine->types; they need no plan
  /// For each of routine->columns: the position, from 0, of the argument that was written for it.
  /// -1: it was left to its default.
  std::vector<int> outputs{};
};

}  // namespace coterie::sql
