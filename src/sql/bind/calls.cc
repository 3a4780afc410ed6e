#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/run/session_functions.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

/// Whether a call with these types may mean the function; 0 stands for any type.
bool Takes(const SessionFunction& function, std::span<const Oid> types) {
  const std::size_t most = function.arguments.size();
  if (types.size() > most || types.size() + function.defaults < most) return false;
  for (std::size_t i = 0; i < types.size(); ++i) {
    const Oid wanted = function.arguments[i];
    if (wanted != 0 && types[i] != wanted && types[i] != type_oid::kUnknown &&
        !CanCast(types[i], wanted, CastContext::kImplicit)) {
      return false;
    }
  }
  return true;
}

constexpr std::array<std::string_view, 11> kWindowFunctions = {
    "row_number", "rank", "dense_rank",  "percent_rank", "cume_dist", "ntile",
    "lag",        "lead", "first_value", "last_value",   "nth_value"};

}  // namespace

SqlResult<ExprPtr> Binder::BindSessionFunction(std::string_view name, Exprs* arguments, int) {
  std::vector<Oid> types;
  for (const ExprPtr& argument : *arguments) types.push_back(TypeOf(*argument));
  const SessionFunction* found = nullptr;
  for (const auto& all :
       {SessionFunctions(), CatalogFunctions(), SequenceFunctions(), SharedFunctions()}) {
    for (const SessionFunction& one : all) {
      if (one.name != name || !Takes(one, types)) continue;
      const bool exact = std::ranges::equal(types, std::span(one.arguments).first(types.size()),
                                            [](Oid is, Oid wanted) { return is == wanted; });
      if (found == nullptr || exact) found = &one;
    }
  }
  if (found == nullptr) return ExprPtr();
  for (std::size_t i = 0; i < arguments->size(); ++i) {
    ExprPtr& argument = (*arguments)[i];
    if (found->arguments[i] == 0) {
      COT_ASSIGN(argument, Settle(std::move(argument)));
      if (!found->on_keys || TypeOf(*argument) == type_oid::kBytea) continue;
      COT_ASSIGN(argument,
                 Coerce(std::move(argument), type_oid::kText, -1, CastContext::kExplicit));
    } else {
      COT_ASSIGN(argument,
                 Coerce(std::move(argument), found->arguments[i], -1, CastContext::kImplicit));
    }
  }
  ExprPtr out = Expr::Make(Kind::kSession, found->result, std::move(*arguments));
  out->session = found;
  calls_redis_ = calls_redis_ || found->on_keys;
  return out;
}

SqlResult<ExprPtr> Binder::BindFunction(std::string_view name, Exprs arguments, int location) {
  COT_ASSIGN(ExprPtr session, BindSessionFunction(name, &arguments, location));
  if (session != nullptr) return session;
  std::vector<Oid> types;
  for (const ExprPtr& argument : arguments) types.push_back(TypeOf(*argument));
  auto call = ResolveFunction(name, types);
  if (!call) return std::unexpected(At(std::move(call.error()), location));
  if (call->cast) return Coerce(std::move(arguments[0]), call->result, -1, CastContext::kExplicit);
  for (std::size_t i = 0; i < arguments.size() && i < call->arguments.size(); ++i) {
    COT_ASSIGN(arguments[i],
               Coerce(std::move(arguments[i]), call->arguments[i], -1, CastContext::kImplicit));
  }
  ExprPtr out = Expr::Make(Kind::kCall, call->result, std::move(arguments));
  out->call = std::move(*call);
  out->location = location;
  return out;
}

SqlResult<ExprPtr> Binder::BindCall(const PgQuery__FuncCall& call) {
  const bool takes_sets = std::exchange(takes_sets_, false);
  const Nodes names = COT_NODES(&call, funcname);
  const std::string_view name = LastWord(names);
  const bool qualified = names.size() > 1 && WordOf(names[0]) != "pg_catalog";
  if (qualified && session_.catalog->functions().empty()) {
    return Refuse("42883", fmt::format("function {}.{} does not exist", WordOf(names[0]), name),
                  call.location);
  }
  if (call.over != nullptr) return BindWindow(call);
  if (std::ranges::find(kWindowFunctions, name) != kWindowFunctions.end()) {
    return Refuse("42809", fmt::format("window function {} requires an OVER clause", name),
                  call.location);
  }
  if (call.func_variadic) return Refuse("0A000", "VARIADIC is not supported", call.location);
  for (const Node* argument : COT_NODES(&call, args)) {
    if (argument->node_case == COT_NODE(NAMED_ARG_EXPR)) {
      return Refuse("0A000", "named arguments are not supported", call.location);
    }
  }
  COT_ASSIGN(Exprs arguments, BindAll(COT_NODES(&call, args)));
  std::vector<Oid> types;
  for (const ExprPtr& argument : arguments) types.push_back(TypeOf(*argument));
  const auto found = ResolveFunction(name, types);
  if (qualified || !found) {
    COT_ASSIGN(const FunctionPtr own, FindOwnFunction(names, arguments, call.location));
    if (own != nullptr) return BindOwnCall(*own, std::move(arguments), call.location);
    if (qualified) {
      return Refuse("42883", fmt::format("function {}.{} does not exist", WordOf(names[0]), name),
                    call.location);
    }
  }
  if (found && found->aggregate != nullptr)
    return BindAggregate(call, *found, std::move(arguments));
  if (call.agg_star || call.agg_distinct || call.agg_filter != nullptr || call.n_agg_order > 0) {
    return Refuse("42809", fmt::format("{} is not an aggregate function", name), call.location);
  }
  COT_ASSIGN(ExprPtr out, BindFunction(name, std::move(arguments), call.location));
  if (out->kind == Kind::kCall && out->call.function->set && !takes_sets) {
    return Refuse("0A000", fmt::format("set-returning functions are not allowed here: {}", name),
                  call.location);
  }
  return out;
}

SqlResult<ExprPtr> Binder::BindAggregate(const PgQuery__FuncCall& call, FunctionCall found,
                                         Exprs arguments) {
  if (!level_->clause.empty()) {
    return Refuse("42803", fmt::format("aggregate functions are not allowed in {}", level_->clause),
                  call.location);
  }
  if (call.agg_within_group) return Refuse("0A000", "WITHIN GROUP is not supported", call.location);
  AggregateCall out{.call = std::move(found)};
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    COT_ASSIGN(arguments[i],
               Coerce(std::move(arguments[i]), out.call.arguments[i], -1, CastContext::kImplicit));
  }
  out.own = arguments.size();
  out.arguments = std::move(arguments);
  out.distinct = call.agg_distinct;
  std::string text = fmt::format("{}/{}/{}", out.call.aggregate->oid, out.own, out.distinct);
  const std::size_t nested = level_->aggregates.size();
  for (const Node* node : COT_NODES(&call, agg_order)) {
    COT_ASSIGN(ExprPtr value, Bind(node->sort_by->node));
    COT_ASSIGN(value, Settle(std::move(value)));
    COT_ASSIGN(const SortKey key,
               KeyOf(*node->sort_by, static_cast<int>(out.arguments.size()), value->type));
    text += fmt::format("{}{}", key.descending, key.nulls_first);
    out.arguments.push_back(std::move(value));
    out.order.push_back(key);
  }
  if (call.agg_filter != nullptr) {
    COT_ASSIGN(ExprPtr filter, BindBool(call.agg_filter, "FILTER"));
    text += TextOf(*filter);
    out.filter.push_back(std::move(filter));
  }
  for (const ExprPtr& argument : out.arguments) {
    text += "," + TextOf(*argument);
    bool inner = false;
    ForEachPlace(*argument, [&](Place place) {
      inner = inner || std::ranges::any_of(level_->aggregates, [&](const AggregateCall& other) {
                return place == Place{.depth = 0, .slot = other.place};
              });
    });
    if (inner || level_->aggregates.size() != nested) {
      return Refuse("42803", "aggregate function calls cannot be nested", call.location);
    }
  }
  const Oid type = out.call.result;
  const auto known = std::ranges::find(level_->aggregate_texts, text);
  const auto at = static_cast<std::size_t>(known - level_->aggregate_texts.begin());
  if (known == level_->aggregate_texts.end()) {
    out.place = level_->NewPlace();
    level_->aggregates.push_back(std::move(out));
    level_->aggregate_texts.push_back(std::move(text));
  }
  return Expr::Slot(level_->aggregates[at].place, type, -1,
                    std::string(LastWord(COT_NODES(&call, funcname))));
}

}  // namespace coterie::sql
