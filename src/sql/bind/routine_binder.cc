#include "sql/bind/routine_binder.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/bind/body_effects.h"
#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_inliner.h"
#include "sql/catalog/routines.h"
#include "sql/expr/user_aggregate.h"
#include "sql/guard.h"
#include "sql/logical/session_effects.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/types/arrays.h"
#include "sql/types/coercion.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"
#include "sql/types/ranges/constructors.h"

namespace coterie::sql {

namespace {

/// (function's oid, arguments, array): calls a function that takes VARIADIC "any" with the array's
/// elements as its last arguments.
SqlResult<Datum> CallWithElements(std::span<const Datum> arguments, std::span<const Oid> types,
                                  const CallContext& context) {
  const Function& function = *FindFunction(static_cast<Oid>(arguments[0].integer()));
  const Datum& array = arguments.back();
  if (array.is_null() && function.name != "format") return Datum();
  Row values(arguments.begin() + 1, arguments.end() - 1);
  std::vector<Oid> all(types.begin() + 1, types.end() - 1);
  if (!array.is_null()) std::ranges::copy(array.array().elements, std::back_inserter(values));
  all.resize(values.size(), ElementOf(types.back()));
  if (function.strict && std::ranges::any_of(values, &Datum::is_null)) return Datum();
  return function.call(values, all, context);
}

constexpr Function kCallWithElements = {.oid = 0,
                                        .name = "variadic",
                                        .arguments = {},
                                        .result = type_oid::kAny,
                                        .defaults = 0,
                                        .variadic = false,
                                        .strict = false,
                                        .set = false,
                                        .volatility = 's',
                                        .call = CallWithElements};

/// f(VARIADIC ARRAY[a, b]) as f(a, b). A dump has the first form, and a restored index must match
/// queries with the second.
ExprPtr WithListedElements(ExprPtr call) {
  if (call->kind != Expr::Kind::kCall || !call->call.function->variadic) return call;
  const ExprPtr array = call->arguments.back();
  if (array->kind != Expr::Kind::kArray || array->joined || array->arguments.empty()) return call;
  call->arguments.pop_back();
  call->arguments.insert(call->arguments.end(), array->arguments.begin(), array->arguments.end());
  call->call.arguments.pop_back();
  call->call.arguments.resize(call->arguments.size(), ElementOf(array->type));
  call->call.gather_last = true;
  return call;
}

bool IsOfConstants(const Expr& e) {
  if (e.arguments.empty()) return e.kind == Expr::Kind::kConstant;
  return e.kind != Expr::Kind::kLet && !IsVolatileCall(e) &&
         std::ranges::all_of(e.arguments, [](const ExprPtr& one) { return IsOfConstants(*one); });
}

/// (record, a row type, the number of its fields)
SqlResult<Datum> CheckRecordWidth(std::span<const Datum> arguments, Execution&) {
  const std::int64_t width = std::ssize(arguments[0].array().elements);
  if (width == arguments[2].integer()) return arguments[0];
  return std::unexpected(
      SqlError{.state = "42846",
               .message = fmt::format("cannot cast type record to {}",
                                      FormatType(static_cast<Oid>(arguments[1].integer()), -1)),
               .detail = width < arguments[2].integer() ? "Input has too few columns."
                                                        : "Input has too many columns."});
}

/// Coerces a column of a function's last statement. The fields of a ROW(...) in it are known only
/// from its values.
SqlResult<ExprPtr> CoerceResultColumn(Binder& binder, ExprPtr value, Oid type,
                                      std::int32_t modifier) {
  static const SessionFunction check = {
      .name = "check_width",
      .arguments = {type_oid::kRecord, type_oid::kOid, type_oid::kInt4},
      .result = type_oid::kRecord,
      .call = CheckRecordWidth};
  const RowShapePtr shape = value->type == type_oid::kRecord ? binder.FieldsOf(type, -1) : nullptr;
  if (shape == nullptr)
    return binder.Coerce(std::move(value), type, modifier, CastContext::kAssignment);
  value = Expr::Make(
      Expr::Kind::kSession, type_oid::kRecord,
      {std::move(value), Expr::Constant(type_oid::kOid, Datum(std::int64_t{type})),
       Expr::Constant(type_oid::kInt4, Datum(std::int64_t{std::ssize(shape->fields())}))});
  value->session = &check;
  return binder.CoerceAssigned(std::move(value), type, modifier);
}

/// Whether a stable function may read session state that its statement changes from row to row.
bool MayVaryWithSession(const Catalog& catalog, const catalog::Function& function,
                        bool follows_volatile_call) {
  SessionEffects effects(catalog);
  effects.Add(function);
  return follows_volatile_call ? effects.reads() : effects.reads_sequences();
}

/// See SessionState::temporary_results.
void UseTemporaryResult(const SessionState& session, RoutineCall* call) {
  const auto found = session.temporary_results.find(call->function->oid());
  if (found == session.temporary_results.end() || found->second.body != call->function->body() ||
      call->result != type_oid::kRecord ||
      session.catalog->FindRowType(found->second.row_type) == nullptr) {
    return;
  }
  const auto declared = std::make_shared<catalog::Function>(*call->function);
  declared->clear_columns();
  declared->set_result(found->second.row_type);
  call->function = declared;
  call->result = declared->result();
}

/// Whether the result is a record of the output parameters.
bool ReturnsOutputs(const catalog::Function& function) {
  return function.result() == type_oid::kRecord && !function.columns().empty() &&
         (function.columns_size() > 1 || KindOf(function) == RoutineKind::kProcedure);
}

}  // namespace

std::int32_t RecordModifierFor(const std::vector<Column>& columns, SessionState& session) {
  std::vector<Field> fields;
  fields.reserve(columns.size());
  for (const Column& column : columns)
    fields.push_back({.name = column.name,
                      .type = column.type,
                      .modifier = column.modifier,
                      .collation = column.collation});
  return session.record_types.ModifierOf(std::move(fields));
}

SqlError ResultMismatch(Oid result, std::string detail) {
  return {.state = "42P13",
          .message = fmt::format("return type mismatch in function declared to return {}",
                                 FormatType(result, -1)),
          .detail = std::move(detail)};
}

bool RoutineBinder::IsPlain(const PgQuery__FuncCall& call) const {
  const Nodes arguments = COT_NODES(&call, args);
  const auto is_named = [](const Node* node) {
    return node->node_case == COT_NODE(NAMED_ARG_EXPR);
  };
  if (call.func_variadic || std::ranges::any_of(arguments, is_named)) return false;
  const Nodes name = COT_NODES(&call, funcname);
  const std::string_view schema =
      LastWord(name).starts_with("_pg_") ? "information_schema" : "pg_catalog";
  if (name.size() > 1 && WordOf(name[name.size() - 2]) != schema) return false;
  const CatalogNames& names = *binder_.context_->names;
  if (name.size() > 2 && !CheckQualifier(names, DottedNameOf(name))) return false;
  const Catalog& all = *binder_.session_.catalog;
  if (names.bound() == nullptr && !all.HasFunctionNamed(LastWord(name))) return true;
  if (names.bound() == nullptr && name.size() == 1) return false;
  return FunctionsInScope(names, RoutineKind::kFunction, DottedNameOf(name)).empty();
}

SqlResult<RoutineBinder::Written> RoutineBinder::BindArguments(const PgQuery__FuncCall& call) {
  Written out{.signature = {.name = DottedNameOf(COT_NODES(&call, funcname)),
                            .variadic = call.func_variadic != 0},
              .location = call.location};
  if (call.n_args > kRoutineParametersMax) {
    return binder_.Refuse(
        "54023",
        fmt::format("cannot pass more than {} arguments to a function", kRoutineParametersMax),
        call.location);
  }
  std::vector<std::string_view>& names = out.signature.names;
  for (const Node* node : COT_NODES(&call, args)) {
    if (node->node_case == COT_NODE(NAMED_ARG_EXPR)) {
      const PgQuery__NamedArgExpr& named = *node->named_arg_expr;
      if (std::ranges::count(names, std::string_view(named.name)) > 0) {
        return binder_.Refuse("42601",
                              fmt::format("argument name \"{}\" used more than once", named.name),
                              named.location);
      }
      names.emplace_back(named.name);
      node = named.arg;
    } else if (!names.empty()) {
      return binder_.Refuse("42601", "positional argument cannot follow named argument",
                            call.location);
    }
    COT_ASSIGN(out.values.emplace_back(), binder_.Bind(node));
  }
  for (const ExprPtr& value : out.values) out.signature.types.push_back(binder_.TypeOf(*value));
  return out;
}

SqlResult<std::optional<RoutineBinder::Resolved>> RoutineBinder::Resolve(Written* written) {
  const CallSignature& call = written->signature;
  const CatalogNames& names = *binder_.context_->names;
  const auto refuse = [&](SqlError error) {
    return std::unexpected(binder_.At(std::move(error), written->location));
  };
  if (IsCastToExtensionType(call)) return refuse(NoSuchFunction(call));
  SqlResult<std::optional<Overload>> chosen = ChooseOverload(call, names);
  if (!chosen) return refuse(std::move(chosen.error()));
  if (!*chosen) {
    // It may still be a cast, a field, or a function that only the catalogs have.
    if (call.name.size() == 1 && call.names.empty() && !call.procedure) return std::nullopt;
    return refuse(NoSuchFunction(call));
  }
  const Overload& overload = **chosen;
  const bool procedure =
      overload.user != nullptr && KindOf(*overload.user) == RoutineKind::kProcedure;
  if (procedure != call.procedure) {
    return refuse(
        {.state = "42809",
         .message = fmt::format("{} is {}a procedure", DescribeCall(call), procedure ? "" : "not "),
         .hint = procedure ? "To call a procedure, use CALL." : "To call a function, use SELECT."});
  }
  if (overload.user == nullptr) {
    COT_TRY(ArrangeBuiltIn(overload, written));
    return std::nullopt;
  }
  names.Record("f", call.name, overload.user->oid());
  COT_ASSIGN(Resolved out, Arrange(overload, std::move(written->values), written->location));
  return out;
}

SqlStatus RoutineBinder::ArrangeBuiltIn(const Overload& overload, Written* written) {
  if (written->signature.names.empty()) return {};
  Exprs values(std::ranges::max(overload.positions) + 1);
  for (std::size_t i = 0; i < overload.positions.size(); ++i)
    values[overload.positions[i]] = std::move(written->values[i]);
  written->signature.names.clear();
  written->signature.types.clear();
  for (std::size_t i = 0; i < values.size(); ++i) {
    const catalog::Argument& parameter = overload.parameters[i];
    if (values[i] == nullptr) {
      COT_ASSIGN(values[i], DefaultOf(parameter));
    }
    written->signature.types.push_back(binder_.TypeOf(*values[i]));
  }
  written->values = std::move(values);
  return {};
}

SqlResult<ExprPtr> RoutineBinder::BindParameterDefault(const Node* expression, Oid type) {
  QueryLevel level{.clause = "DEFAULT expressions"};
  const ScopedAssign current(binder_.level_, &level);
  COT_ASSIGN(ExprPtr value, binder_.Bind(expression));
  if (!binder_.parameters_.empty()) return Refuse("42P02", "there is no parameter $1");
  const bool fits = IsPolymorphic(type)
                        ? MayBeGiven({&value->type, 1}, {&type, 1}, binder_.context_->names.get())
                        : CanAssign(*value, type);
  if (!fits) {
    return binder_.Refuse("42804",
                          fmt::format("argument of DEFAULT must be type {}, not type {}",
                                      FormatType(type, -1), FormatType(value->type, -1)),
                          value->location);
  }
  if (IsPolymorphic(type)) return value;
  return binder_.Coerce(std::move(value), type, -1, CastContext::kAssignment);
}

SqlResult<ExprPtr> RoutineBinder::DefaultOf(const catalog::Argument& input) {
  // CREATE OR REPLACE can give a function a default that calls it.
  constexpr int kDefaultsNestedMax = 32;
  if (binder_.depth_ >= kDefaultsNestedMax) return std::unexpected(TooDeep());
  COT_ASSIGN(const Parsed parsed, ParseExpression(input.default_text()));
  const BindingScope scope(binder_.session_, BindingsOf(input));
  Binder inner(binder_.session_, input.default_text(), {});
  inner.ids_ = binder_.ids_;
  inner.depth_ = binder_.depth_ + 1;
  inner.inlining_ = binder_.inlining_;
  inner.inlined_ = binder_.inlined_;
  COT_ASSIGN(ExprPtr value,
             RoutineBinder(inner).BindParameterDefault(parsed.statement, input.type()));
  binder_.AddNeeds(inner);
  return value;
}

SqlResult<ExprPtr> RoutineBinder::CoerceArgument(ExprPtr value, Oid type) {
  if (type == type_oid::kUnknown) return binder_.Settle(std::move(value));
  if (type == type_oid::kRecord && IsComposite(binder_.TypeOf(*value))) return value;
  return binder_.Coerce(std::move(value), type, -1, CastContext::kImplicit);
}

void RoutineBinder::SetColumns(std::span<const Oid> outputs, RoutineCall* call) const {
  const catalog::Function& function = *call->function;
  if (ReturnsOutputs(function)) {
    for (std::size_t i = 0; i < outputs.size(); ++i) {
      const std::string& name = function.columns(static_cast<int>(i)).name();
      call->columns.push_back(
          {.name = name.empty() ? fmt::format("column{}", i + 1) : name, .type = outputs[i]});
    }
  } else if (const RowShapePtr shape = binder_.FieldsOf(call->result, -1)) {
    for (const Field& field : shape->fields())
      call->columns.push_back({.name = field.name,
                               .type = field.type,
                               .modifier = field.modifier,
                               .collation = field.collation});
  }
}

RoutineCall RoutineBinder::DeclaredCall(FunctionPtr function) {
  RoutineCall out{.function = std::move(function)};
  out.result = out.function->result();
  for (const catalog::Argument& input : out.function->arguments())
    out.types.push_back(input.type());
  std::vector<Oid> outputs;
  for (const catalog::Argument& output : out.function->columns()) outputs.push_back(output.type());
  SetColumns(outputs, &out);
  return out;
}

SqlResult<RoutineBinder::Resolved> RoutineBinder::Arrange(const Overload& overload, Exprs values,
                                                          int location) {
  const catalog::Function& function = *overload.user;
  COT_TRY(binder_.UseRoutine(function));
  if (!IsExtensionMember(function.oid()) && !IsConstructor(function))
    binder_.calls_routines_ = true;
  const std::size_t written = values.size();
  std::vector<std::size_t> positions = overload.positions;
  std::vector<Oid> declared = overload.types;
  int input = 0;
  for (std::size_t at = 0; at < overload.parameters.size(); ++at) {
    if (!IsInput(overload.parameters[at])) continue;
    const catalog::Argument& parameter = function.arguments(input++);
    if (std::ranges::count(positions, at) > 0) continue;
    COT_ASSIGN(values.emplace_back(), DefaultOf(parameter));
    positions.push_back(at);
    declared.push_back(parameter.type());
  }
  std::vector<Oid> given;
  for (const ExprPtr& value : values) given.push_back(binder_.TypeOf(*value));
  for (const catalog::Argument& output : function.columns()) declared.push_back(output.type());
  given.resize(declared.size(), type_oid::kUnknown);
  auto result = SettleTypes(given, declared, function.result(), binder_.context_->names.get());
  if (!result) return std::unexpected(binder_.At(std::move(result.error()), location));

  Resolved out{.call = {.function = overload.user, .result = *result}, .location = location};
  UseTemporaryResult(binder_.session_, &out.call);
  SetColumns(std::span(declared).subspan(values.size()), &out.call);
  std::vector<Exprs> by_parameter(overload.parameters.size());
  for (std::size_t i = 0; i < values.size(); ++i) {
    COT_ASSIGN(by_parameter[positions[i]].emplace_back(),
               CoerceArgument(std::move(values[i]), declared[i]));
  }
  if (overload.gathers) {
    const Oid element = by_parameter.back()[0]->type;
    if (ArrayTypeOf(element) == 0 ||
        (ElementOf(element) != 0 && CategoryOf(element) == 'A' && !IsDomain(element))) {
      return binder_.Refuse(
          "42704",
          fmt::format("could not find array type for data type {}", FormatType(element, -1)),
          location);
    }
    by_parameter.back() = {
        Expr::Make(Expr::Kind::kArray, ArrayTypeOf(element), std::move(by_parameter.back()))};
  }
  for (std::size_t at = 0; at < by_parameter.size(); ++at) {
    if (IsOutput(overload.parameters[at])) {
      const auto argument = std::ranges::find(positions, at) - positions.begin();
      out.outputs.push_back(std::cmp_less(argument, written) ? static_cast<int>(argument) : -1);
    }
    if (!IsInput(overload.parameters[at])) continue;
    out.call.types.push_back(by_parameter[at][0]->type);
    out.arguments.push_back(std::move(by_parameter[at][0]));
  }
  COT_ASSIGN(const Derivation collation, CollationBinder(binder_).Derive(out.arguments));
  out.call.collation = collation.oid;
  return out;
}

SqlResult<ExprPtr> RoutineBinder::Call(Resolved resolved, bool inlines) {
  const FunctionPtr function = resolved.call.function;
  const QueryLevel* const level = binder_.level_;
  if (function->extension() != 0) return CallOfExtension(std::move(resolved));
  if (IsConstructor(*function)) {
    const Function* const constructor = FindRangeConstructor(function->body());
    if (constructor == nullptr) return Refuse("XX001", "the catalog has an unknown constructor");
    return CallBuiltIn(*constructor, std::move(resolved));
  }
  if (inlines) {
    COT_ASSIGN(ExprPtr body,
               RoutineInliner(binder_).AsExpression(resolved.call, resolved.arguments));
    if (body != nullptr) return body;
  }
  // Its effects must be neither skipped nor repeated, whatever it is declared as.
  const BodyEffects effects = EffectsOfOnlyStatement(*function, *binder_.session_.catalog);
  binder_.has_effects_ = binder_.has_effects_ || effects.has_effects;
  binder_.calls_redis_ = binder_.calls_redis_ || effects.calls_redis;
  const bool is_volatile = function->volatility() == "v" || effects.has_effects;
  if (is_volatile && function->volatility() != "v") {
    const auto writer = std::make_shared<catalog::Function>(*function);
    writer->set_volatility("v");
    resolved.call.function = writer;
  }
  binder_.may_write_ = binder_.may_write_ || is_volatile;
  binder_.volatiles_ += is_volatile ? 1 : 0;
  const bool once =
      !is_volatile && !function->set() && level != nullptr && !level->sources.empty() &&
      std::ranges::all_of(resolved.arguments,
                          [](const ExprPtr& one) { return IsOfConstants(*one); }) &&
      !MayVaryWithSession(*binder_.session_.catalog, *function, binder_.volatiles_ > 0);
  const std::int32_t modifier =
      resolved.call.result == type_oid::kRecord && !resolved.call.columns.empty()
          ? RecordModifierFor(resolved.call.columns, binder_.session_)
          : -1;
  ExprPtr out = MakeRoutineCall(std::move(resolved.call), std::move(resolved.arguments));
  out->modifier = modifier;
  out->constant = once;
  if (DerivationOf(*out) == Derivation())
    out->collation = Derivation::Implicit(CollationOfType(*binder_.session_.catalog, out->type));
  out->location = resolved.location;
  return out;
}

SqlResult<ExprPtr> RoutineBinder::CallFunction(Oid function, Exprs arguments, int location,
                                               bool inlines) {
  if (FunctionPtr user = binder_.session_.catalog->FindFunction(function)) {
    COT_ASSIGN(Resolved resolved,
               Arrange(PositionalOverload(std::move(user)), std::move(arguments), location));
    return Call(std::move(resolved), inlines);
  }
  FunctionCall call{.function = FindFunction(function)};
  if (call.function == nullptr)
    return Refuse("42883", fmt::format("function with OID {} does not exist", function));
  std::vector<Oid> given;
  for (const ExprPtr& argument : arguments) given.push_back(binder_.TypeOf(*argument));
  call.arguments.assign(call.function->arguments.begin(), call.function->arguments.end());
  auto result =
      SettleTypes(given, call.arguments, call.function->result, binder_.context_->names.get());
  if (!result) return std::unexpected(binder_.At(std::move(result.error()), location));
  call.result = *result;
  return binder_.BindResolved(std::move(call), std::move(arguments), location);
}

SqlResult<ExprPtr> RoutineBinder::CallWithArray(Written written) {
  const CatalogNames* const names = binder_.context_->names.get();
  auto call = ResolveFunction(written.signature.name.back(), written.signature.types, true, names);
  if (!call) return std::unexpected(binder_.At(std::move(call.error()), written.location));
  const Function* const function = call->function;
  if (function == nullptr)
    return binder_.Refuse("0A000", "VARIADIC is not supported in this call", written.location);
  const bool takes_any = function->variadic && function->arguments.back() == type_oid::kAny;
  if (takes_any) {
    call->arguments.back() = BaseType(written.signature.types.back(), names);
    if (CategoryOf(call->arguments.back()) != 'A')
      return binder_.Refuse("42804", "VARIADIC argument must be an array", written.location);
  }
  COT_ASSIGN(ExprPtr out,
             binder_.BindResolved(std::move(*call), std::move(written.values), written.location));
  if (!takes_any) return WithListedElements(std::move(out));
  out->arguments.insert(out->arguments.begin(),
                        Expr::Constant(type_oid::kOid, Datum(std::int64_t{function->oid})));
  out->call.arguments.insert(out->call.arguments.begin(), type_oid::kOid);
  out->call.function = &kCallWithElements;
  return out;
}

SqlStatus RoutineBinder::BindAggregateSteps(const Resolved& resolved,
                                            const catalog::Function::Aggregate& steps,
                                            UserAggregate* out) {
  const std::vector<Oid>& types = resolved.call.types;
  std::vector<Oid> declared;
  for (const catalog::Argument& input : resolved.call.function->arguments())
    declared.push_back(input.type());
  COT_ASSIGN(const Oid state,
             SettleTypes(types, declared, steps.state_type(), binder_.context_->names.get()));
  if (steps.has_initial()) {
    COT_ASSIGN(out->initial, FromText(state, -1, steps.initial(), binder_.context_->call.style));
  }
  Exprs row = {Expr::Slot(0, state)};
  for (const Oid type : types) row.push_back(Expr::Slot(static_cast<int>(row.size()), type));
  for (const ExprPtr& one : row) one->collation = Derivation::Implicit(resolved.call.collation);
  COT_ASSIGN(out->transition.emplace_back(),
             CallFunction(steps.transition_function(), row, resolved.location));
  const FunctionPtr own = binder_.session_.catalog->FindFunction(steps.transition_function());
  out->strict = own != nullptr ? own->strict() : FindFunction(steps.transition_function())->strict;
  if (steps.inverse_function() != 0) {
    COT_ASSIGN(out->inverse.emplace_back(),
               CallFunction(steps.inverse_function(), row, resolved.location));
  }
  if (steps.final_function() == 0) return {};
  row.resize(1);
  for (std::size_t i = 0; steps.final_extra() && i < types.size(); ++i)
    row.push_back(Expr::Constant(types[i], Datum()));
  COT_ASSIGN(out->result.emplace_back(),
             CallFunction(steps.final_function(), std::move(row), resolved.location));
  return {};
}

SqlResult<AggregateCall> RoutineBinder::Aggregate(Resolved resolved) {
  const catalog::Function& function = *resolved.call.function;
  const std::vector<Oid>& types = resolved.call.types;
  const auto user = std::make_shared<UserAggregate>();
  user->name = fmt::format("{}.{}", binder_.session_.catalog->SchemaName(function.schema()),
                           function.name());
  user->listed = {.oid = function.oid(),
                  .name = user->name,
                  .arguments = {},
                  .result = resolved.call.result,
                  .begin = nullptr};
  COT_TRY(BindAggregateSteps(resolved, function.aggregate(), user.get()));
  if (function.has_moving_aggregate() && function.moving_aggregate().final_modify() != "w") {
    user->moving = std::make_unique<UserAggregate>();
    COT_TRY(BindAggregateSteps(resolved, function.moving_aggregate(), user->moving.get()));
  }
  AggregateCall out{
      .call = {.aggregate = &user->listed, .arguments = types, .result = resolved.call.result},
      .arguments = std::move(resolved.arguments),
      .own = types.size()};
  out.user = user;
  return out;
}

bool RoutineBinder::CanAssign(const Expr& value, Oid type) {
  const Oid from = binder_.TypeOf(value);
  if (from == type || from == type_oid::kUnknown ||
      (from == type_oid::kRecord && IsComposite(type)) ||
      CanCast(from, type, CastContext::kAssignment, binder_.context_->names.get())) {
    return true;
  }
  const auto cast =
      binder_.BindUserCast(Expr::Constant(from, Datum()), type, CastContext::kAssignment);
  return cast && *cast != nullptr;
}

SqlResult<RoutineBinder::Result> RoutineBinder::CoerceResult(const RoutineCall& call,
                                                             Exprs columns) {
  const auto mismatch = [&](std::string detail) {
    return std::unexpected(binder_.At(
        ResultMismatch(call.result, binder_.context_->names->WithNames(std::move(detail))), -1));
  };
  const bool record = call.result == type_oid::kRecord;
  if (!record && !IsRowType(call.result)) {
    if (columns.size() != 1) return mismatch("Final statement must return exactly one column.");
    if (!CanAssign(*columns[0], call.result))
      return mismatch(fmt::format("Actual return type is {}.", FormatType(columns[0]->type, -1)));
  }
  if (columns.size() == 1 && KindOf(*call.function) != RoutineKind::kProcedure) {
    if (record && IsComposite(columns[0]->type)) return Result{std::move(columns), true};
    if (!record && CanAssign(*columns[0], call.result)) {
      COT_ASSIGN(columns[0], CoerceResultColumn(binder_, std::move(columns[0]), call.result, -1));
      return Result{std::move(columns), true};
    }
  }
  if (record && call.columns.empty()) return Result{std::move(columns), false};
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (i == call.columns.size()) return mismatch("Final statement returns too many columns.");
    const Column& wanted = call.columns[i];
    if (!CanAssign(*columns[i], wanted.type)) {
      return mismatch(fmt::format("Final statement returns {} instead of {} at column {}.",
                                  FormatType(columns[i]->type, -1), FormatType(wanted.type, -1),
                                  i + 1));
    }
    COT_ASSIGN(columns[i],
               CoerceResultColumn(binder_, std::move(columns[i]), wanted.type, wanted.modifier));
  }
  if (columns.size() < call.columns.size())
    return mismatch("Final statement returns too few columns.");
  return Result{std::move(columns), false};
}

}  // namespace coterie::sql
