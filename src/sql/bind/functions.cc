// The entry points by which the rest of the binder reaches users' functions, operators and casts.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/routine_binder.h"
#include "sql/catalog/routines.h"
#include "sql/guard.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The catalog's operators or casts of a name.
std::vector<FunctionPtr> VisibleOfKind(RoutineKind kind, const std::vector<std::string>& name,
                                       const CatalogNames& names) {
  std::vector<FunctionPtr> all = VisibleFunctions(name, names.objects(), names);
  std::erase_if(all, [kind](const FunctionPtr& one) { return KindOf(*one) != kind; });
  return all;
}

/// [PG15 §10.2]. Null: a built-in operator is meant, or none. `users`: in the order of the path.
SqlResult<FunctionPtr> ChooseUserOperator(std::string_view sign, const std::vector<Oid>& given,
                                          std::span<const Operator> built_in,
                                          const std::vector<FunctionPtr>& users,
                                          const CatalogNames& names) {
  std::vector<std::vector<Oid>> declared;
  for (const Operator& one : built_in) {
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
  auto exact = std::ranges::find(declared, assumed);
  if (exact == declared.end() && assumed != given) {
    for (Oid& type : assumed) type = BaseType(type, &names);
    exact = std::ranges::find(declared, assumed);
  }
  if (exact != declared.end()) return owners[static_cast<std::size_t>(exact - declared.begin())];
  const std::vector<std::size_t> best = BestCandidates(declared, given, &names);
  if (best.size() == 1) return owners[best[0]];
  if (std::ranges::all_of(best, [&](std::size_t at) { return owners[at] == nullptr; }))
    return FunctionPtr();
  return Refuse("42725", fmt::format("operator is not unique: {}{} {}",
                                     given.size() == 1 ? "" : FormatType(given[0], -1) + " ", sign,
                                     FormatType(given.back(), -1)));
}

std::vector<std::string> OperatorName(std::string_view schema, std::string_view sign) {
  if (schema.empty()) return {std::string(sign)};
  return {std::string(schema), std::string(sign)};
}

/// Null: the name means no operator of the catalog for these operands. `left` 0: it is a prefix.
/// Built-in operators are then tried whatever the name's schema, as earlier releases did.
SqlResult<FunctionPtr> ChooseCatalogOperator(const std::vector<std::string>& name, Oid left,
                                             Oid right, const SessionState& session,
                                             const CatalogNames& names) {
  std::vector<FunctionPtr> visible = VisibleOfKind(RoutineKind::kOperator, name, names);
  if (visible.empty()) return FunctionPtr();
  std::ranges::sort(visible, {}, [&](const FunctionPtr& one) {
    return std::pair(PathPositionOf(one->schema(), session, names), one->oid());
  });
  const bool has_built_in = name.size() == 1 || name[0] == "pg_catalog";
  return ChooseUserOperator(
      name.back(), left == 0 ? std::vector{right} : std::vector{left, right},
      has_built_in ? OperatorsNamed(name.back()) : std::span<const Operator>(), visible, names);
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
  if (!session_.catalog->HasFunctionNamed(sign)) return ExprPtr();
  const std::vector<std::string> name = OperatorName(operator_schema_, sign);
  const SqlResult<FunctionPtr> chosen = ChooseCatalogOperator(
      name, *left == nullptr ? 0 : TypeOf(**left), TypeOf(**right), session_, *context_->names);
  if (!chosen) return std::unexpected(At(chosen.error(), location));
  if (*chosen == nullptr) return ExprPtr();
  const bool is_member = (*chosen)->extension() != 0;
  if (is_member && !IsPolymorphic((*chosen)->result())) return ExprPtr();  // see FindOperator
  RoutineBinder routines(*this);
  routines.NoteUse(name, **chosen, location);
  calls_routines_ = calls_routines_ || !is_member;
  Exprs operands = {*right};
  if (*left != nullptr) operands.insert(operands.begin(), *left);
  COT_ASSIGN(ExprPtr out,
             routines.CallFunction((*chosen)->implementation(), std::move(operands), location));
  if (ReturnsSet(*out)) return AddSetCall(std::move(out));
  return out;
}

SqlResult<FunctionCall> Binder::FindOperator(std::string_view sign, Oid left, Oid right,
                                             int location) {
  const CatalogNames& names = *context_->names;
  if (!session_.catalog->HasFunctionNamed(sign)) return ResolveOperator(sign, left, right, &names);
  const std::vector<std::string> name = OperatorName(operator_schema_, sign);
  COT_ASSIGN(const FunctionPtr chosen, ChooseCatalogOperator(name, left, right, session_, names));
  if (chosen == nullptr || chosen->extension() == 0 || IsPolymorphic(chosen->result()))
    return ResolveOperator(sign, left, right, &names);
  RoutineBinder(*this).NoteUse(name, *chosen, location);
  const Function* const function = FindFunction(chosen->implementation());
  return FunctionCall{.function = function,
                      .arguments = {function->arguments.begin(), function->arguments.end()},
                      .result = function->result};
}

SqlResult<ExprPtr> Binder::BindUserCast(const ExprPtr& value, Oid type, CastContext context) {
  const Oid from = TypeOf(*value);
  if (!session_.catalog->HasFunctionNamed(kCastName)) return ExprPtr();
  for (const FunctionPtr& cast :
       VisibleOfKind(RoutineKind::kCast, {std::string(kCastName)}, *context_->names)) {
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
