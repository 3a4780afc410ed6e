#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/catalog/set_functions.h"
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

/// Whether a user's function has exactly these argument types while the built-in one needs casts.
bool IsOverloadedByUser(const FunctionCall& built_in, std::span<const Oid> types, Nodes name,
                        const Catalog& all, const CatalogNames& names) {
  if (built_in.function == nullptr || std::ranges::equal(built_in.function->arguments, types))
    return false;
  return std::ranges::any_of(all.functions(), [&](const auto& one) {
    const catalog::Function& own = *one.second;
    return name.size() == 1 && own.name() == LastWord(name) &&
           std::ranges::equal(own.arguments(), types, {}, &catalog::Argument::type) &&
           names.MayMean({own.name()}, own);
  });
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
  if (IsVolatile(*out)) ++volatiles_;
  return out;
}

SqlResult<ExprPtr> Binder::BindFunction(std::string_view name, Exprs arguments, int location) {
  COT_ASSIGN(ExprPtr session, BindSessionFunction(name, &arguments, location));
  if (session != nullptr) return session;
  std::vector<Oid> types;
  for (const ExprPtr& argument : arguments) types.push_back(TypeOf(*argument));
  auto call = ResolveFunction(name, types);
  if (auto of_catalog = ResolveCatalogSetFunction(name, types)) call = std::move(*of_catalog);
  if (!call) return std::unexpected(At(std::move(call.error()), location));
  if (call->cast && types[0] == type_oid::kRecord)
    return Refuse("42883", fmt::format("function {}(record) does not exist", name), location);
  if (call->cast) return Coerce(std::move(arguments[0]), call->result, -1, CastContext::kExplicit);
  if (call->function != nullptr && call->function->volatility == 'v') ++volatiles_;
  for (std::size_t i = 0; i < arguments.size() && i < call->arguments.size(); ++i) {
    COT_ASSIGN(arguments[i],
               Coerce(std::move(arguments[i]), call->arguments[i], -1, CastContext::kImplicit));
  }
  ExprPtr out = Expr::Make(Kind::kCall, call->result, std::move(arguments));
  out->modifier = RecordModifierOf(*call);
  out->call = std::move(*call);
  out->location = location;
  return out;
}

SqlResult<ExprPtr> Binder::BindCall(const PgQuery__FuncCall& call) {
  const bool takes_sets = std::exchange(takes_sets_, false);
  const Nodes names = COT_NODES(&call, funcname);
  const std::string_view name = LastWord(names);
  const std::string_view built_in_schema =
      name == "_pg_expandarray" ? "information_schema" : "pg_catalog";
  const bool qualified = names.size() > 1 && WordOf(names[0]) != built_in_schema;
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
  if (call.agg_within_group) return Refuse("0A000", "WITHIN GROUP is not supported", call.location);
  std::vector<std::set<Place>> captures;  // in case it turns out to be an outer query's aggregate
  if (level_->outer != nullptr &&
      std::ranges::find(AllAggregates(), name, &Aggregate::name) != AllAggregates().end()) {
    for (const QueryLevel* level = level_; level != nullptr; level = level->outer)
      captures.push_back(level->captures);
  }
  COT_ASSIGN(Exprs arguments, BindAll(COT_NODES(&call, args)));
  std::vector<Oid> types;
  for (const ExprPtr& argument : arguments) types.push_back(TypeOf(*argument));
  const auto found = ResolveFunction(name, types);
  FunctionPtr own;
  if (qualified || !found ||
      IsOverloadedByUser(*found, types, names, *session_.catalog, *context_->names)) {
    COT_ASSIGN(own, FindOwnFunction(names, arguments, call.location));
    if (own == nullptr && qualified) {
      return Refuse("42883", fmt::format("function {}.{} does not exist", WordOf(names[0]), name),
                    call.location);
    }
  }
  if (own == nullptr && found && found->aggregate != nullptr)
    return BindAggregate(call, *found, std::move(arguments), std::move(captures));
  if (call.agg_star || call.agg_distinct || call.agg_filter != nullptr || call.n_agg_order > 0) {
    return Refuse("42809", fmt::format("{} is not an aggregate function", name), call.location);
  }
  COT_ASSIGN(ExprPtr out, own != nullptr ? BindOwnCall(*own, std::move(arguments), call.location)
                                         : BindFunction(name, std::move(arguments), call.location));
  if (out->kind != Kind::kCall || !out->call.function->set || takes_sets) return out;
  return AddSetCall(std::move(out));
}

SqlResult<ExprPtr> Binder::AddSetCall(ExprPtr call) {
  const std::string name(call->call.function->name);
  if (!level_->takes_sets) {
    return Refuse("0A000", fmt::format("set-returning functions are not allowed here: {}", name),
                  call->location);
  }
  std::vector<QueryLevel::SetCall>& sets = level_->sets;
  std::string text = TextOf(*call);
  auto known = std::ranges::find(sets, text, &QueryLevel::SetCall::text);
  if (known == sets.end()) {
    int rank = 0;
    ForEachPlace(*call, [&](Place place) {
      const auto inner = std::ranges::find(sets, place.slot, &QueryLevel::SetCall::place);
      if (place.depth == 0 && inner != sets.end()) rank = std::max(rank, inner->rank + 1);
    });
    const int place = NewPlace(QueryLevel::Computed::kSet);
    known = sets.insert(known, {std::move(text), call, place, rank});
  }
  return Expr::Slot(known->place, call->type, call->modifier, name);
}

SqlStatus Binder::CheckNoSets(std::span<const ExprPtr> values, std::string_view construct) const {
  if (level_->sets.empty()) return {};
  for (const ExprPtr& value : values) {
    if (!level_->Has(*value, QueryLevel::Computed::kSet)) continue;
    return Refuse("0A000", fmt::format("set-returning functions are not allowed in {}", construct));
  }
  return {};
}

/// [PG15 §38.5.9]: as if they were in a LATERAL ROWS FROM, one for each level of nesting.
SqlResult<logical::NodePtr> Binder::PlanSets(NodePtr plan, const Exprs* needed) {
  if (level_->sets.empty()) return plan;
  std::set<Place> wanted;
  const auto want = [&](Place place) { wanted.insert(place); };
  for (std::size_t i = 0; needed != nullptr && i < needed->size(); ++i)
    ForEachPlace(*(*needed)[i], want);
  std::map<int, logical::Node> ranks;
  // A call comes after those in its arguments.
  for (auto set = level_->sets.rbegin(); set != level_->sets.rend(); ++set) {
    if (set->call == nullptr) continue;
    if (needed != nullptr && !wanted.contains({.depth = 0, .slot = set->place})) continue;
    if (needed != nullptr && level_->Has(*set->call, QueryLevel::Computed::kWindow))
      return Refuse("42P20", "window functions are not allowed here", set->call->location);
    ForEachPlace(*set->call, want);
    logical::Node& calls = ranks[set->rank];
    calls.values.push_back(std::exchange(set->call, nullptr));
    calls.columns.push_back(set->place);
  }
  for (auto& [rank, calls] : ranks) {
    calls.kind = logical::Kind::kFunction;
    calls.whole_records = true;
    plan = logical::Make(
        {.kind = logical::Kind::kJoin, .inputs = {plan, Make(std::move(calls))}, .fixed = true});
  }
  return plan;
}

}  // namespace coterie::sql
