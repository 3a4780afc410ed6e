// The entry points by which the rest of the binder reaches users' functions, operators and casts.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/routine_binder.h"
#include "sql/bind/user_operators.h"
#include "sql/catalog/routines.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

ExprPtr ExplicitCastTo(ExprPtr value, Oid type) {
  const Oid from = value->type;
  if (from == type) return value;
  ExprPtr out = Expr::Make(Expr::Kind::kCast, type, {std::move(value)});
  out->compared = from;
  out->context = CastContext::kExplicit;
  return out;
}

}  // namespace

void Binder::AddNeeds(const Binder& other) {
  writes_ = writes_ || other.writes_;
  may_write_ = may_write_ || other.may_write_;
  calls_routines_ = calls_routines_ || other.calls_routines_;
  uses_row_versions_ = uses_row_versions_ || other.uses_row_versions_;
  locks_ = locks_ || other.locks_;
  height_ = std::max(height_, other.height_);
  inlined_ = std::max(inlined_, other.inlined_);
  queries_ += other.queries_;
  volatiles_ += other.volatiles_;
  has_effects_ = has_effects_ || other.has_effects_;
  calls_redis_ = calls_redis_ || other.calls_redis_;
  for (const auto& [table, needed] : other.uses_) uses_[table] |= needed;
}

SqlResult<ExprPtr> Binder::BindExpression(const Node* expression) {
  COT_TRY(CheckQueryFields(*expression));
  QueryLevel level{.clause = "this expression"};
  const ScopedAssign current(level_, &level);
  const ScopedAssign names(session_.scoped_names, session_.scoped_names);
  SqlResult<ExprPtr> out;
  COT_TRY(Contain([&] { out = Bind(expression); }));
  if (out && HasSubquery(**out)) return Refuse("0A000", "cannot use subquery in this expression");
  return out;
}

SqlResult<ProcedureCall> Binder::BindProcedureCall(const PgQuery__FuncCall& call) {
  COT_TRY(CheckFields(call.base, "funcname args func_variadic funcformat"));
  for (const Node* argument : COT_NODES(&call, args)) COT_TRY(CheckQueryFields(*argument));
  QueryLevel level{.clause = "CALL arguments"};
  const ScopedAssign current(level_, &level);
  const ScopedAssign names(session_.scoped_names, session_.scoped_names);
  const auto bind = [&]() -> SqlResult<ProcedureCall> {
    RoutineBinder routines(*this);
    COT_ASSIGN(RoutineBinder::Written written, routines.BindArguments(call));
    if (std::ranges::any_of(written.values, [](const ExprPtr& e) { return HasSubquery(*e); }))
      return Refuse("0A000", "cannot use subquery in CALL argument", call.location);
    written.signature.procedure = true;
    COT_ASSIGN(std::optional<RoutineBinder::Resolved> resolved, routines.Resolve(&written));
    COT_ASSERT(resolved.has_value());
    if (std::ranges::any_of(resolved->arguments, [](const ExprPtr& e) { return HasSubquery(*e); }))
      return Refuse("0A000", "cannot use subquery in DEFAULT expression", call.location);
    return ProcedureCall{.routine = std::make_shared<const RoutineCall>(std::move(resolved->call)),
                         .arguments = std::move(resolved->arguments),
                         .outputs = std::move(resolved->outputs)};
  };
  SqlResult<ProcedureCall> out;
  COT_TRY(Contain([&] { out = bind(); }));
  return out;
}

SqlResult<ExprPtr> Binder::BindFieldCall(ExprPtr row, std::string_view name, int location) {
  RoutineBinder routines(*this);
  RoutineBinder::Written written{
      .signature = {.name = {std::string(name)}, .types = {TypeOf(*row)}},
      .values = {std::move(row)},
      .location = location};
  const auto chosen = ChooseOverload(written.signature, *context_->names);
  if (!chosen || !*chosen) return ExprPtr();
  const FunctionPtr user = (*chosen)->user;
  if (user != nullptr ? KindOf(*user) != RoutineKind::kFunction : (*chosen)->built_in == nullptr)
    return ExprPtr();
  COT_ASSIGN(std::optional<RoutineBinder::Resolved> resolved, routines.Resolve(&written));
  COT_ASSIGN(ExprPtr out, resolved ? routines.Call(std::move(*resolved))
                                   : BindFunction(name, std::move(written.values), location));
  if (ReturnsSet(*out)) return AddSetCall(std::move(out));
  return out;
}

SqlResult<ExprPtr> Binder::BindUserOperator(std::string_view sign, ExprPtr* left, ExprPtr* right,
                                            int location) {
  if (operator_name_.size() < 2 && !session_.catalog->HasFunctionNamed(sign)) return ExprPtr();
  const UserOperatorBinder operators(*this, sign, location);
  COT_ASSIGN(const FunctionPtr chosen,
             operators.Choose(*left == nullptr ? 0 : TypeOf(**left), TypeOf(**right)));
  if (chosen == nullptr) return ExprPtr();
  // See FindOperator.
  if (chosen->extension() != 0 && !IsPolymorphic(chosen->result())) return ExprPtr();
  operators.NoteUse(*chosen);
  Exprs operands = {*right};
  if (*left != nullptr) operands.insert(operands.begin(), *left);
  COT_ASSIGN(ExprPtr out, RoutineBinder(*this).CallFunction(chosen->implementation(),
                                                            std::move(operands), location));
  if (operator_name_.empty() && !operates_by_type_ &&
      BaseType(out->type, context_->names.get()) != type_oid::kBool) {
    return Refuse("42804", fmt::format("operator {} must return type boolean here", sign),
                  location);
  }
  if (ReturnsSet(*out)) return AddSetCall(std::move(out));
  return out;
}

SqlResult<FunctionCall> Binder::FindOperator(std::string_view sign, Oid left, Oid right,
                                             int location) {
  const CatalogNames& names = *context_->names;
  if (operator_name_.size() < 2 && !session_.catalog->HasFunctionNamed(sign))
    return ResolveOperator(sign, left, right, &names);
  const UserOperatorBinder operators(*this, sign, location);
  COT_ASSIGN(const FunctionPtr chosen, operators.Choose(left, right));
  if (chosen == nullptr || chosen->extension() == 0 || IsPolymorphic(chosen->result()))
    return ResolveOperator(sign, left, right, &names);
  operators.NoteUse(*chosen);
  const Function* const function = FindFunction(chosen->implementation());
  return FunctionCall{.function = function,
                      .arguments = {function->arguments.begin(), function->arguments.end()},
                      .result = function->result};
}

SqlResult<ExprPtr> Binder::BindUserCast(const ExprPtr& value, Oid type, CastContext context) {
  const Oid from = TypeOf(*value);
  if (!session_.catalog->HasFunctionNamed(kCastName)) return ExprPtr();
  for (const FunctionPtr& cast :
       FunctionsInScope(*context_->names, RoutineKind::kCast, {std::string(kCastName)})) {
    const CastContext least = cast->cast_context() == "i"   ? CastContext::kImplicit
                              : cast->cast_context() == "a" ? CastContext::kAssignment
                                                            : CastContext::kExplicit;
    if (cast->arguments(0).type() != from || cast->result() != type || context < least) continue;
    context_->names->NoteFunction({std::string(kCastName)}, cast->oid());
    calls_routines_ = true;
    if (cast->implementation() == 0)
      return CheckInput(ExplicitCastTo(ExplicitCastTo(value, type_oid::kText), type));
    const FunctionPtr user = session_.catalog->FindFunction(cast->implementation());
    Exprs arguments = {value, Expr::Constant(type_oid::kInt4, Datum(std::int64_t{-1})),
                       Expr::Constant(type_oid::kBool, Datum(context == CastContext::kExplicit))};
    arguments.resize(user != nullptr ? static_cast<std::size_t>(user->arguments_size())
                                     : FindFunction(cast->implementation())->arguments.size());
    // The function's body may use this very cast.
    COT_TRY(CheckStack());
    COT_ASSIGN(ExprPtr out, RoutineBinder(*this).CallFunction(
                                cast->implementation(), std::move(arguments), value->location));
    return ExplicitCastTo(std::move(out), type);
  }
  return ExprPtr();
}

}  // namespace coterie::sql
