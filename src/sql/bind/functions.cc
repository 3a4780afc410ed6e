// Functions of users, in SQL: a call is the query that stands in their body, over a row of its
// arguments [PG15 §38.5].
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/scoped_assign.h"
#include "sql/bind/unbound_body.h"
#include "sql/logical/expressions.h"
#include "sql/parse/parser.h"
#include "sql/run/extensions.h"
#include "sql/state/binding_scope.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

SqlResult<FunctionPtr> Binder::FindOwnFunction(Nodes name, std::span<const ExprPtr> arguments,
                                               int location) {
  if (session_.catalog->functions().empty()) return FunctionPtr();
  std::vector<std::string> words;
  for (const Node* node : name) words.emplace_back(WordOf(node));
  FunctionPtr best;
  int most = -1;  // arguments that need not be turned into others
  bool clear = true;
  for (const auto& [oid, function] : session_.catalog->functions()) {
    if (!context_->names->MayMean(words, *function) ||
        std::cmp_greater(arguments.size(), function->arguments_size())) {
      continue;
    }
    int exact = 0;
    bool fits = true;
    for (int i = 0; i < function->arguments_size() && fits; ++i) {
      const catalog::Argument& wanted = function->arguments(i);
      if (std::cmp_greater_equal(i, arguments.size())) {
        fits = !wanted.default_text().empty();
        continue;
      }
      const Oid given = TypeOf(*arguments[static_cast<std::size_t>(i)]);
      exact += given == wanted.type() ? 1 : 0;
      fits = CanCast(given, wanted.type(), CastContext::kImplicit);
    }
    if (!fits || exact < most) continue;
    clear = exact > most;
    most = exact;
    best = function;
  }
  if (clear && best != nullptr) context_->names->NoteFunction(words, best->oid());
  if (clear) return best;
  return Refuse("42725", fmt::format("function {}() is not unique", LastWord(name)), location);
}

Query Binder::ResultOf(const catalog::Function& f, NodePtr arguments, Query body, int call_depth) {
  using enum logical::Kind;
  const bool nothing = f.result() == type_oid::kVoid;
  // The body of a void function runs to its end, and its rows are discarded.
  if (nothing)
    body.root = logical::Make(
        {.kind = kBarrier, .inputs = {body.root}, .values = body.outputs, .fixed = true});
  NodePtr rows =
      logical::Make({.kind = kJoin, .inputs = {std::move(arguments), body.root}, .fixed = true});
  Query out;
  if (nothing) {
    // The result is NULL, or an empty set.
    rows = logical::Make({.kind = kGroup, .inputs = {rows}, .sets = {{}}});
    const ExprPtr never = Expr::Constant(type_oid::kBool, Datum());
    if (f.set())
      rows = logical::Make(
          {.kind = logical::Kind::kFilter, .inputs = {rows}, .conditions = {never}, .fixed = true});
    body.outputs = {Expr::Constant(type_oid::kVoid, Datum())};
    out.columns.push_back({.name = f.name(), .type = type_oid::kVoid});
  }
  for (int i = 0; !nothing && std::cmp_less(i, body.columns.size()); ++i) {
    std::string name = f.columns().empty() ? "" : f.columns(i).name();
    if (name.empty()) name = f.columns_size() > 1 ? fmt::format("column{}", i + 1) : f.name();
    out.columns.push_back(
        {.name = std::move(name), .type = body.columns[static_cast<std::size_t>(i)].type});
  }
  static_cast<logical::Query&>(out) = WithValues(std::move(rows), std::move(body.outputs));
  if (call_depth == 0) return out;
  out.root = logical::Make({.kind = kBarrier,
                            .inputs = {out.root},
                            .values = out.outputs,
                            .fixed = true,
                            .call_depth = call_depth});
  return out;
}

Query Binder::OneRowOf(Query query) {
  logical::Node both{.kind = logical::Kind::kSetOperation, .all = true};
  Exprs row;
  for (const Column& column : query.columns) {
    row.push_back(Expr::Constant(column.type, Datum()));
    both.types.push_back(column.type);
  }
  const logical::Query nulls = ValuesOf({row});
  both.inputs = {query.root, nulls.root};
  both.rows = {query.outputs, nulls.outputs};
  query.outputs = AddColumns(query.columns, &both);
  query.root = MakeLimit(Make(std::move(both)), 1);
  return query;
}

void Binder::AddNeeds(const Binder& other) {
  writes_ = writes_ || other.writes_;
  locks_ = locks_ || other.locks_;
  height_ = std::max(height_, other.height_);
  queries_ += other.queries_;
  volatiles_ += other.volatiles_;
  calls_redis_ = calls_redis_ || other.calls_redis_;
  for (const auto& [table, needed] : other.uses_) uses_[table] |= needed;
  for (const auto& [table, times] : other.reads_) reads_[table] += times;
}

SqlResult<Query> Binder::BindOwnQuery(const catalog::Function& f, Exprs arguments) {
  constexpr int kCallsMax = 32;
  if (depth_ >= kCallsMax)
    return Refuse("54001", "functions are nested too deep, or call themselves");
  const BindingScope scope(session_, nullptr);  // a body is resolved at each call, as in PostgreSQL
  QueryLevel around{.arguments = true};
  Source source{.name = f.name()};
  std::vector<ColumnId> columns;
  Exprs given, there;
  std::set<Place> captures;
  for (int i = 0; i < f.arguments_size(); ++i) {
    const catalog::Argument& argument = f.arguments(i);
    ExprPtr value;
    if (std::cmp_less(i, arguments.size())) {
      value = std::move(arguments[static_cast<std::size_t>(i)]);
    } else {
      COT_ASSIGN(const Parsed parsed, ParseExpression(argument.default_text()));
      Binder alone(session_, argument.default_text(), {});
      alone.ids_ = ids_;
      alone.depth_ = depth_ + 1;  // it may call functions, this one too
      COT_ASSIGN(value, alone.BindAlone(parsed.statement, argument.type()));
      AddNeeds(alone);
    }
    COT_ASSIGN(value, Coerce(std::move(value), argument.type(), -1, CastContext::kImplicit));
    ForEachPlace(*value, [&](Place place) { captures.insert(place); });
    given.push_back(std::move(value));
    columns.push_back(NewPlace());
    const ExprPtr slot = Expr::Slot(columns.back(), argument.type(), -1, argument.name());
    source.columns.push_back({.name = argument.name(), .value = slot});
    source.columns.push_back({.name = fmt::format("${}", i + 1), .value = slot});
    there.push_back(Expr::Make(Kind::kIsNotNull, type_oid::kBool, {slot}));
  }

  COT_ASSIGN(const Parsed parsed, Parse(f.body()));
  Binder inner(session_, f.body(), {});
  inner.ids_ = ids_;
  inner.depth_ = depth_ + 1;
  const int call_depth = f.volatility() == "v" ? inner.depth_ : 0;
  inner.call_depth_ = std::max(call_depth, call_depth_);
  inner.in_function_ = true;
  inner.counts_ = false;
  inner.level_ = &around;
  COT_TRY(inner.Enter(std::move(source)));
  SqlResult<Query> bound = inner.BindStatement(parsed.statement, &around);
  if (!bound) bound = DeferBodyError(f, std::move(bound.error()), session_, ids_);
  COT_ASSIGN(Query body, std::move(bound));
  AddNeeds(inner);

  std::vector<Oid> types;
  for (const catalog::Argument& column : f.columns()) types.push_back(column.type());
  const bool nothing = f.result() == type_oid::kVoid;
  if (types.empty() && !nothing) types.push_back(f.result());
  if (!nothing && types.size() != body.columns.size()) {
    return Refuse("42P13", fmt::format("return type mismatch in function declared to return {}",
                                       FormatType(f.result(), -1)));
  }
  if (!nothing) {
    COT_ASSIGN(body, CoerceQuery(std::move(body), types, CastContext::kAssignment));
  }

  NodePtr row = MakeCompute(RowsOf(nullptr), std::move(columns), std::move(given));
  if (f.strict()) row = MakeFilter(std::move(row), there);
  Query out = ResultOf(f, std::move(row), std::move(body), call_depth);
  out.captures = std::move(captures);
  return out;
}

SqlStatus Binder::CheckFunction(const catalog::Function& function) {
  QueryLevel level;
  const ScopedAssign current(level_, &level);
  Exprs arguments;
  for (const catalog::Argument& argument : function.arguments())
    arguments.push_back(Expr::Constant(argument.type(), Datum()));
  const auto bound = BindOwnQuery(function, std::move(arguments));
  if (!bound) return std::unexpected(bound.error());
  return {};
}

SqlResult<ExprPtr> Binder::BindOwnCall(const catalog::Function& function, Exprs arguments,
                                       int location) {
  if (function.extension() != 0) {
    const SessionFunction* const built_in = FindExtensionFunction(function.name());
    if (built_in == nullptr) return BindFunction("gen_random_uuid", {}, location);
    for (std::size_t i = 0; i < arguments.size(); ++i) {
      COT_ASSIGN(arguments[i], Coerce(std::move(arguments[i]), built_in->arguments[i], -1,
                                      CastContext::kImplicit));
    }
    ExprPtr call = Expr::Make(Kind::kSession, built_in->result, std::move(arguments));
    call->session = built_in;
    if (IsVolatile(*call)) ++volatiles_;
    return call;
  }
  const std::size_t volatiles = volatiles_;
  const bool varies =
      std::ranges::any_of(arguments, [](const ExprPtr& e) { return IsVolatile(*e); });
  std::string text;
  for (const ExprPtr& argument : arguments) text += (text.empty() ? "" : ", ") + TextOf(*argument);
  COT_ASSIGN(Query query, BindOwnQuery(function, std::move(arguments)));
  const Oid type = query.columns.size() == 1 ? query.columns[0].type : Oid{type_oid::kRecord};
  ExprPtr out = Expr::Make(Kind::kSubquery, type);
  out->location = location;
  out->call_text = fmt::format("{}({})/*{}*/", function.name(), text, function.oid());
  out->captures.assign(query.captures.begin(), query.captures.end());
  // VOLATILE is the default, so the body tells whether an index may be searched by the result.
  out->is_volatile = varies || volatiles_ != volatiles;
  out->constant =
      query.captures.empty() && !in_step_ && function.volatility() != "v" && !out->is_volatile;
  out->call_depth = call_depth_;
  std::vector<std::string> names;
  for (const Column& column : query.columns) {
    out->call.arguments.push_back(column.type);
    names.push_back(column.name);
  }
  out->names = std::make_shared<const std::vector<std::string>>(std::move(names));
  if (!function.set()) {
    out->query = AsSubquery({.root = MakeLimit(query.root, 1), .outputs = query.outputs});
    return out;
  }
  if (type != function.result() || ArrayTypeOf(type) == 0) {
    return Refuse("0A000",
                  fmt::format("a set of rows or arrays is supported only as an item of FROM: {}",
                              function.name()),
                  location);
  }
  out->query = AsSubquery(query);
  out->subquery = Expr::Subquery::kArray;
  out->compared = type;
  out->type = ArrayTypeOf(type);
  return BindFunction("unnest", {std::move(out)}, location);
}

SqlResult<FromItemPtr> Binder::BindOwnRows(const PgQuery__RangeFunction& range) {
  if (range.n_functions != 1 || range.ordinality) return FromItemPtr();
  const Node* const node = range.functions[0]->list->items[0];
  if (node->node_case != COT_NODE(FUNC_CALL)) return FromItemPtr();
  const PgQuery__FuncCall& call = *node->func_call;
  const Nodes name = COT_NODES(&call, funcname);
  const auto is_named = [&](const auto& one) { return one.second->name() == LastWord(name); };
  if (std::ranges::none_of(session_.catalog->functions(), is_named)) return FromItemPtr();
  const std::string_view clause = std::exchange(level_->clause, "functions in FROM");
  COT_ASSIGN(Exprs arguments, BindAll(COT_NODES(&call, args)));
  level_->clause = clause;
  COT_ASSIGN(const FunctionPtr own, FindOwnFunction(name, arguments, call.location));
  if (own == nullptr || own->extension() != 0) return FromItemPtr();
  COT_ASSIGN(Query query, BindOwnQuery(*own, std::move(arguments)));
  if (!own->set()) query = OneRowOf(std::move(query));
  // A function of one column has it under the alias, unless an OUT parameter names it.
  const bool unnamed = own->columns().empty() || own->columns(0).name().empty();
  if (range.alias != nullptr && query.columns.size() == 1 && unnamed)
    query.columns[0].name = range.alias->aliasname;
  const bool scalar = query.columns.size() == 1 && query.columns[0].type == own->result();
  COT_ASSIGN(FromItemPtr item, AddQuery(std::move(query), range.alias, own->name()));
  level_->sources.back().scalar = scalar;
  return item;
}

}  // namespace coterie::sql
