#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/bind/overloads.h"

namespace coterie::sql {

/// The part of a Binder that turns calls of users' functions into expressions.
class RoutineBinder {
 public:
  using Exprs = std::vector<ExprPtr>;

  explicit RoutineBinder(Binder& binder) : binder_(binder) {}

  /// A call's arguments in the order in which they were written.
  struct Written {
    CallSignature signature{};
    Exprs values{};
    int location = -1;
  };
  /// A user's routine with a value of the right type for each input parameter.
  struct Resolved {
    RoutineCall call{};
    Exprs arguments{};
    std::vector<int> outputs{};  ///< see ProcedureCall
    int location = -1;
  };

  /// Whether the call needs no more than the tables of built-in functions.
  bool IsPlain(const PgQuery__FuncCall& call) const;
  /// Errors: 42601, 54023, and those of the arguments.
  SqlResult<Written> BindArguments(const PgQuery__FuncCall& call);
  /// Nullopt: the call means no routine of a user. `*written` then has the arguments for a built-in
  /// function in the order of its parameters. Errors: 42883, 42725, 42809, 42804.
  SqlResult<std::optional<Resolved>> Resolve(Written* written);
  /// A function's call. `inlines`: it may be replaced by the function's body.
  SqlResult<ExprPtr> Call(Resolved resolved, bool inlines = true);
  /// The aggregate with its own arguments.
  SqlResult<AggregateCall> Aggregate(Resolved resolved);
  /// A call of a user's or a built-in function, with one argument for each input parameter.
  SqlResult<ExprPtr> CallFunction(Oid function, Exprs arguments, int location = -1,
                                  bool inlines = true);
  /// A built-in function's call with VARIADIC before its last argument.
  SqlResult<ExprPtr> CallWithArray(Written written);

  /// How the last statement of a SQL function gives the result.
  struct Result {
    /// One for each of the call's columns, unless `whole`. If it has none, the only value, or else
    /// the fields of a record.
    Exprs values{};
    bool whole = false;  ///< the only value is the result, even if that is composite
  };
  /// `columns`: those of the statement. Error: 42P13.
  SqlResult<Result> CoerceResult(const RoutineCall& call, Exprs columns);
  /// A call with the declared types and no arguments, to check a function's body.
  RoutineCall DeclaredCall(FunctionPtr function);
  /// The default of a parameter of this type, which may be polymorphic. Errors: 42804, 0A000.
  SqlResult<ExprPtr> BindParameterDefault(const Node* expression, Oid type);

 private:
  SqlResult<Resolved> Arrange(const Overload& overload, Exprs values, int location);
  /// Of a function that has an entry in the catalog, but no body.
  SqlResult<ExprPtr> CallBuiltIn(const Function& function, Resolved resolved);
  SqlResult<ExprPtr> CallOfExtension(Resolved resolved);
  /// Whether the call is a cast to an extension's type, although functions have that name too.
  bool IsCastToExtensionType(const CallSignature& call) const;
  SqlStatus ArrangeBuiltIn(const Overload& overload, Written* written);
  SqlStatus BindAggregateSteps(const Resolved& resolved, const catalog::Function::Aggregate& steps,
                               UserAggregate* out);
  SqlResult<ExprPtr> DefaultOf(const catalog::Argument& input);
  SqlResult<ExprPtr> CoerceArgument(ExprPtr value, Oid type);
  /// `outputs`: the actual types of the function's output parameters.
  void SetColumns(std::span<const Oid> outputs, RoutineCall* call) const;
  bool CanAssign(const Expr& value, Oid type);

  Binder& binder_;
};

/// The modifier of `record` for a result with these columns.
std::int32_t RecordModifierFor(const std::vector<Column>& columns, SessionState& session);
/// 42P13: a SQL function's last statement does not give its result.
SqlError ResultMismatch(Oid result, std::string detail);

}  // namespace coterie::sql
