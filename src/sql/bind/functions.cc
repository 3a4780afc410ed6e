// The entry points by which the rest of the binder reaches users' functions, operators and casts.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/routine_binder.h"
#include "sql/bind/scoped_assign.h"
#include "sql/catalog/routines.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/run/extensions.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The users' operators or casts of a name.
std::vector<FunctionPtr> VisibleOfKind(RoutineKind kind, std::string_view name,
                                       const Catalog& catalog, const CatalogNames& names) {
  if (!catalog.HasFunctionNamed(name)) return {};
  std::vector<FunctionPtr> all = VisibleFunctions({std::string(name)}, catalog, names);
  std::erase_if(all, [kind](const FunctionPtr& one) { return KindOf(*one) != kind; });
  return all;
}

/// [PG15 §10.2]. Null: a built-in operator is meant, or none. `users`: in the order of the path.
SqlResult<FunctionPtr> ChooseUserOperator(std::string_view sign, const std::vector<Oid>& given,
                                          const std::vector<FunctionPtr>& users,
                                          const CatalogNames& names) {
  std::vector<std::vector<Oid>> declared;
  for (const Operator& one : OperatorsNamed(sign)) {
    if ((one.left == 0) != (given.size() == 1)) continue;
    declared.push_back(one.left == 0 ? std::vector{one.right} : std::vector{one.left, one.right});
  }
  std::vector<FunctionPtr> owners(declared.size());
  for (const FunctionPtr& one : users) {
    std::vector<Oid> types;
    for (const catalog::Argument& operand : one->arguments()) types.push_back(operand.type());
    if (types.size() != given.size() || std::ranges::count(declared, types) > 0) continue;
    declared.push_back(std::move(types));
    owners.push_back(one);
  }
  // First as if a literal had the other operand's type.
  std::vector<Oid> assumed = given;
  if (assumed.front() == type_oid::kUnknown) assumed.front() = assumed.back();
  if (assumed.back() == type_oid::kUnknown) assumed.back() = assumed.front();
  if (const auto exact = std::ranges::find(declared, assumed); exact != declared.end())
    return owners[static_cast<std::size_t>(exact - declared.begin())];
  const std::vector<std::size_t> best = BestCandidates(declared, given, &names);
  if (best.size() == 1) return owners[best[0]];
  if (std::ranges::all_of(best, [&](std::size_t at) { return owners[at] == nullptr; }))
    return FunctionPtr();
  return Refuse("42725", fmt::format("operator is not unique: {}{} {}",
                                     given.size() == 1 ? "" : FormatType(given[0], -1) + " ", sign,
                                     FormatType(given.back(), -1)));
}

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
  locks_ = locks_ || other.locks_;
  height_ = std::max(height_, other.height_);
  inlined_ = std::max(inlined_, other.inlined_);
  queries_ += other.queries_;
  volatiles_ += other.volatiles_;
  calls_redis_ = calls_redis_ || other.calls_redis_;
  for (const auto& [table, needed] : other.uses_) uses_[table] |= needed;
  for (const auto& [table, times] : other.reads_) reads_[table] += times;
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

SqlResult<ExprPtr> Binder::BindExtensionCall(const catalog::Function& function, Exprs arguments,
                                             int location) {
  const SessionFunction* const built_in = FindExtensionFunction(function.name());
  if (built_in == nullptr) return BindFunction("gen_random_uuid", {}, location);
  ExprPtr call = Expr::Make(Expr::Kind::kSession, built_in->result, std::move(arguments));
  call->session = built_in;
  if (IsVolatile(*call)) ++volatiles_;
  return call;
}

SqlResult<ExprPtr> Binder::BindFieldCall(ExprPtr row, std::string_view name, int location) {
  RoutineBinder routines(*this);
  RoutineBinder::Written written{
      .signature = {.name = {std::string(name)}, .types = {TypeOf(*row)}},
      .values = {std::move(row)},
      .location = location};
  const auto chosen = ChooseOverload(written.signature, session_, *context_->names);
  if (!chosen || !*chosen) return ExprPtr();
  const FunctionPtr user = (*chosen)->user;
  if (user != nullptr ? KindOf(*user) != RoutineKind::kFunction : (*chosen)->built_in == nullptr)
    return ExprPtr();
  COT_TRY(routines.CheckStorable("a function in the place of a field"));
  COT_ASSIGN(std::optional<RoutineBinder::Resolved> resolved, routines.Resolve(&written));
  COT_ASSIGN(ExprPtr out, resolved ? routines.Call(std::move(*resolved))
                                   : BindFunction(name, std::move(written.values), location));
  if (ReturnsSet(*out)) return AddSetCall(std::move(out));
  return out;
}

SqlResult<ExprPtr> Binder::BindUserOperator(std::string_view sign, ExprPtr* left, ExprPtr* right,
                                            int location) {
  const CatalogNames& names = *context_->names;
  std::vector<FunctionPtr> users =
      VisibleOfKind(RoutineKind::kOperator, sign, *session_.catalog, names);
  if (users.empty()) return ExprPtr();
  std::ranges::sort(users, {}, [&](const FunctionPtr& one) {
    return std::pair(PathPositionOf(one->schema(), session_, names), one->oid());
  });
  Exprs operands = {*right};
  if (*left != nullptr) operands.insert(operands.begin(), *left);
  std::vector<Oid> given;
  for (const ExprPtr& operand : operands) given.push_back(TypeOf(*operand));
  SqlResult<FunctionPtr> chosen = ChooseUserOperator(sign, given, users, names);
  if (!chosen) return std::unexpected(At(std::move(chosen.error()), location));
  if (*chosen == nullptr) return ExprPtr();
  names.NoteFunction({std::string(sign)}, (*chosen)->oid());
  calls_routines_ = true;
  COT_ASSIGN(ExprPtr out, RoutineBinder(*this).CallFunction((*chosen)->implementation(),
                                                            std::move(operands), location));
  if (ReturnsSet(*out)) return AddSetCall(std::move(out));
  return out;
}

SqlResult<ExprPtr> Binder::BindUserCast(const ExprPtr& value, Oid type, CastContext context) {
  const Oid from = TypeOf(*value);
  for (const FunctionPtr& cast :
       VisibleOfKind(RoutineKind::kCast, kCastName, *session_.catalog, *context_->names)) {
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
