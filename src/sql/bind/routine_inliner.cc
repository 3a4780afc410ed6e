#include "sql/bind/routine_inliner.h"

#include <algorithm>
#include <utility>

#include "sql/bind/argument_variables.h"
#include "sql/bind/routine_binder.h"
#include "sql/catalog/routines.h"
#include "sql/estimate/constant_evaluator.h"
#include "sql/expr/collations.h"
#include "sql/parse/fields.h"
#include "sql/state/binding_scope.h"

namespace coterie::sql {

namespace {

// Functions that each call the next one twice would double the statement at every level.
constexpr std::size_t kInlinedDepthMax = 8;
constexpr std::size_t kInlinedBodiesMax = 1000;
constexpr std::size_t kInlinedTextBytesMax = 64U << 10U;

/// Errors that are about the statement being bound, and not about the body.
bool EndsBinding(const SqlError& error) {
  return error.state == "57014" || error.state == "53200" || error.state == "XX000";
}

bool HasExprKind(const Expr& e, Expr::Kind kind) {
  return e.kind == kind || std::ranges::any_of(e.arguments, [kind](const ExprPtr& one) {
           return HasExprKind(*one, kind);
         });
}

void CountParameterUses(const Expr& e, std::vector<int>* uses) {
  if (e.kind == Expr::Kind::kParameter) ++(*uses)[static_cast<std::size_t>(e.place.slot)];
  for (const ExprPtr& argument : e.arguments) CountParameterUses(*argument, uses);
}

/// Whether it is NULL if any parameter in it is.
bool IsStrictThroughout(const Expr& e) {
  using enum Expr::Kind;
  const bool strict = e.kind == kParameter || e.kind == kConstant || e.kind == kCast ||
                      e.kind == kCompare || e.kind == kNot || e.kind == kField ||
                      (e.kind == kCall && e.call.function->strict && !e.call.gather_last);
  return strict && std::ranges::all_of(e.arguments,
                                       [](const ExprPtr& one) { return IsStrictThroughout(*one); });
}

ExprPtr WithArguments(const ExprPtr& e, const std::vector<ExprPtr>& arguments) {
  if (e->kind == Expr::Kind::kParameter) return arguments[static_cast<std::size_t>(e->place.slot)];
  auto out = std::make_shared<Expr>(*e);
  out->location = -1;  // it is in another text
  for (ExprPtr& argument : out->arguments) argument = WithArguments(argument, arguments);
  return out;
}

/// The body of a STRICT function, over its parameters.
ExprPtr NullForNullArguments(ExprPtr body, const std::vector<ExprPtr>& parameters) {
  std::vector<int> uses(parameters.size());
  CountParameterUses(*body, &uses);
  if (parameters.empty() || (IsStrictThroughout(*body) && std::ranges::count(uses, 0) == 0))
    return body;
  std::vector<ExprPtr> given;
  given.reserve(parameters.size());
  for (const ExprPtr& parameter : parameters)
    given.push_back(Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, {parameter}));
  const Oid type = body->type;
  ExprPtr all = given.size() == 1 ? given[0] : Expr::Make(Expr::Kind::kAnd, type_oid::kBool, given);
  return Expr::Make(Expr::Kind::kCase, type,
                    {std::move(all), std::move(body), Expr::Constant(type, Datum())});
}

/// The body with the arguments in the place of its parameters. Null: an argument would be computed
/// more than once.
ExprPtr Instantiated(const ExprPtr& body, std::vector<ExprPtr> arguments) {
  std::vector<int> uses(arguments.size());
  CountParameterUses(*body, &uses);
  const bool has_let = HasExprKind(*body, Expr::Kind::kLet);
  Let let;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    // Such an operand belongs to the nearest Let, which must stay the same.
    if (HasExprKind(*arguments[i], Expr::Kind::kBound)) return nullptr;
    if (uses[i] <= 1 || IsCheapToRepeat(*arguments[i])) continue;
    if (has_let) return nullptr;
    arguments[i] = let.Share(std::move(arguments[i]));
  }
  return std::move(let).In(WithArguments(body, arguments));
}

/// Whether it varies more than the function promises. The call is then the better expression.
bool ExceedsVolatility(const Expr& body, const catalog::Function& function) {
  if (function.volatility() == "i") return DependenceOf(body) > Dependence::kParameters;
  return function.volatility() == "s" && IsVolatile(body);
}

}  // namespace

std::optional<RoutineInliner::Body> RoutineInliner::OnlySelectOf(
    const catalog::Function& function) const {
  const bool standard = !function.standard_body().empty();
  if (IsPlpgsql(function) || HasOwnEnvironment(function) ||
      binder_.session_.bind_trace != nullptr || (standard && function.statements_size() != 1) ||
      binder_.inlining_.size() >= kInlinedDepthMax || binder_.inlined_ >= kInlinedBodiesMax ||
      std::ranges::count(binder_.inlining_, function.oid()) > 0) {
    return std::nullopt;
  }
  const std::string& text = standard ? function.statements(0).text() : function.body();
  if (text.size() > kInlinedTextBytesMax) return std::nullopt;
  SqlResult<Parsed> parsed = Parse(text);
  if (!parsed || parsed->statement == nullptr ||
      parsed->statement->node_case != COT_NODE(SELECT_STMT) ||
      parsed->statement->select_stmt->into_clause != nullptr) {
    return std::nullopt;
  }
  return Body{.text = text,
              .parsed = std::move(*parsed),
              .bindings = standard ? BindingsOf(function.statements(0)) : nullptr};
}

void RoutineInliner::Enter(const catalog::Function& function, Variables* variables, Binder* inner) {
  inner->ids_ = binder_.ids_;
  inner->depth_ = binder_.depth_ + 1;
  inner->inlining_ = binder_.inlining_;
  inner->inlining_.push_back(function.oid());
  inner->inlined_ = ++binder_.inlined_;
  inner->counts_ = false;
  inner->authority_.expanding = binder_.authority_.expanding;
  inner->SetVariables(variables);
}

SqlResult<ExprPtr> RoutineInliner::AsExpression(const RoutineCall& call, const Exprs& arguments) {
  const catalog::Function& function = *call.function;
  if (function.set() || call.result == type_oid::kVoid || IsComposite(call.result) ||
      std::ranges::count(call.types, Oid{type_oid::kRecord}) > 0) {
    return ExprPtr();
  }
  const std::optional<Body> body = OnlySelectOf(function);
  if (!body) return ExprPtr();
  const PgQuery__SelectStmt& select = *body->parsed.statement->select_stmt;
  if (select.n_target_list != 1 || !CheckFields(select.base, "target_list limit_option op"))
    return ExprPtr();
  const Node* const target = select.target_list[0]->res_target->val;
  // `x.*` gives columns there, and a record in an expression.
  const auto is_star = [](Nodes parts) { return parts.back()->node_case == COT_NODE(A_STAR); };
  if ((target->node_case == COT_NODE(COLUMN_REF) &&
       is_star(COT_NODES(target->column_ref, fields))) ||
      (target->node_case == COT_NODE(A_INDIRECTION) &&
       is_star(COT_NODES(target->a_indirection, indirection)))) {
    return ExprPtr();
  }

  const Exprs parameters = ArgumentVariables::Parameters(call.types, call.collation);
  ArgumentVariables variables(function, parameters);
  const BindingScope scope(binder_.session_, body->bindings);
  Binder inner(binder_.session_, body->text, call.types);
  Enter(function, &variables, &inner);
  const auto bind = [&]() -> SqlResult<RoutineBinder::Result> {
    COT_ASSIGN(ExprPtr value, inner.BindExpression(target));
    COT_ASSIGN(value, inner.Settle(std::move(value)));
    return RoutineBinder(inner).CoerceResult(call, {std::move(value)});
  };
  const SqlResult<RoutineBinder::Result> result = bind();
  binder_.inlined_ = inner.inlined_;
  if (!result && EndsBinding(result.error())) return std::unexpected(result.error());
  if (!result || ExceedsVolatility(*result->values[0], function)) return ExprPtr();
  ExprPtr out = result->values[0];
  if (function.strict()) out = NullForNullArguments(std::move(out), parameters);
  out = Instantiated(out, arguments);
  if (out == nullptr) return out;
  binder_.AddNeeds(inner);
  return WithCollation(std::move(out), DerivationOf(arguments));
}

SqlResult<std::optional<Query>> RoutineInliner::AsQuery(const RoutineCall& call,
                                                        const Exprs& arguments) {
  const catalog::Function& function = *call.function;
  if (!function.set() || function.volatility() == "v" || call.result == type_oid::kVoid ||
      std::ranges::any_of(arguments, [](const ExprPtr& one) { return IsVolatile(*one); })) {
    return std::nullopt;
  }
  const std::optional<Body> body = OnlySelectOf(function);
  if (!body) return std::nullopt;

  // An argument that is not the same for all rows is a column of a row that the body is joined to.
  std::vector<ColumnId> columns;
  Exprs computed, values, given;
  for (const ExprPtr& argument : arguments) {
    values.push_back(argument);
    if (!IsFixed(*argument) || !IsCheapToRepeat(*argument)) {
      columns.push_back(binder_.NewPlace());
      computed.push_back(argument);
      values.back() = Expr::Slot(columns.back(), argument->type);
    }
    values.back() = WithCollation(std::move(values.back()), Derivation::Implicit(call.collation));
    if (function.strict() && (argument->kind != Expr::Kind::kConstant || argument->value.is_null()))
      given.push_back(Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool, {values.back()}));
  }
  ArgumentVariables variables(function, std::move(values));
  QueryLevel around{.arguments = true};
  const BindingScope scope(binder_.session_, body->bindings);
  Binder inner(binder_.session_, body->text, {});
  Enter(function, &variables, &inner);
  inner.level_ = &around;
  logical::NodePtr rows;
  const auto bind = [&]() -> SqlResult<RoutineBinder::Result> {
    COT_ASSIGN(const Query query, inner.BindStatement(body->parsed.statement, &around));
    rows = query.root;
    Exprs outputs;
    for (std::size_t i = 0; i < query.columns.size(); ++i) {
      const Column& column = query.columns[i];
      outputs.push_back(Expr::Slot(query.outputs[i]->place.slot, column.type, column.modifier));
    }
    return RoutineBinder(inner).CoerceResult(call, std::move(outputs));
  };
  SqlResult<RoutineBinder::Result> result = bind();
  binder_.inlined_ = inner.inlined_;
  if (!result && EndsBinding(result.error())) return std::unexpected(result.error());
  if (!result || inner.writes_ || inner.locks_ || result->whole != call.columns.empty())
    return std::nullopt;
  binder_.AddNeeds(inner);

  if (!columns.empty() || !given.empty()) {
    logical::NodePtr row = MakeFilter(
        MakeCompute(binder_.RowsOf(nullptr), std::move(columns), std::move(computed)), given);
    rows = logical::Make({.kind = logical::Kind::kJoin, .inputs = {row, rows}, .fixed = true});
  }
  Query out;
  static_cast<logical::Query&>(out) =
      binder_.WithValues(std::move(rows), std::move(result->values));
  out.columns = call.columns;
  if (!out.columns.empty()) return out;
  out.columns.push_back({.name = function.name(),
                         .type = call.result,
                         .collation = IsCollatable(call.result) ? call.collation : 0});
  return out;
}

}  // namespace coterie::sql
