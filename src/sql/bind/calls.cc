#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "sql/bind/cluster_calls.h"
#include "sql/bind/collation_binder.h"
#include "sql/bind/json_records.h"
#include "sql/bind/ordered_sets.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/text_rules.h"
#include "sql/catalog/routines.h"
#include "sql/catalog/set_functions.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

constexpr std::array<std::string_view, 11> kWindowFunctions = {
    "row_number", "rank", "dense_rank",  "percent_rank", "cume_dist", "ntile",
    "lag",        "lead", "first_value", "last_value",   "nth_value"};

bool IsLargeObjectFunction(std::string_view name) {
  static constexpr std::string_view kNames[] = {
      "lo_close",  "lo_creat",    "lo_create",     "lo_export", "lo_from_bytea", "lo_get",
      "lo_import", "lo_lseek",    "lo_lseek64",    "lo_open",   "lo_put",        "lo_tell",
      "lo_tell64", "lo_truncate", "lo_truncate64", "lo_unlink", "loread",        "lowrite"};
  return std::ranges::find(kNames, name) != std::end(kNames);
}

/// Error: 42809, the call has a clause that only an aggregate can have.
SqlStatus CheckNoAggregateClauses(const PgQuery__FuncCall& call) {
  if (!call.agg_star && !call.agg_distinct && call.agg_filter == nullptr && call.n_agg_order == 0)
    return {};
  return Refuse("42809", fmt::format("{} is not an aggregate function",
                                     LastWord(COT_NODES(&call, funcname))));
}

}  // namespace

SqlResult<ExprPtr> Binder::BindFunction(std::string_view name, Exprs arguments, int location) {
  COT_ASSIGN(ExprPtr session, BindSessionFunction(name, &arguments, location));
  if (session != nullptr) return session;
  std::vector<Oid> types;
  for (const ExprPtr& argument : arguments) types.push_back(TypeOf(*argument));
  auto call = ResolveFunction(name, types, false, context_->names.get());
  if (auto of_catalog = ResolveCatalogSetFunction(name, types)) call = std::move(*of_catalog);
  if (!call) return std::unexpected(At(std::move(call.error()), location));
  if (name == "get_bit" && types[0] == type_oid::kUnknown && !IsStoredText()) {
    // PostgreSQL reads it as a bit string, and stored definitions mean a bytea.
    return Refuse("42725", "the first argument of get_bit needs a cast to bit varying or to bytea",
                  location);
  }
  if (call->cast && IsComposite(types[0]))
    return Refuse("42883", fmt::format("function {}(record) does not exist", name), location);
  if (!call->cast) return BindResolved(std::move(*call), std::move(arguments), location);
  return Coerce(std::move(arguments[0]), call->result, -1, CastContext::kExplicit);
}

SqlResult<ExprPtr> Binder::BindResolved(FunctionCall call, Exprs arguments, int location) {
  if (call.function != nullptr && call.function->volatility == 'v') ++volatiles_;
  for (std::size_t i = 0; i < arguments.size() && i < call.arguments.size(); ++i) {
    COT_ASSIGN(arguments[i],
               Coerce(std::move(arguments[i]), call.arguments[i], -1, CastContext::kImplicit));
  }
  ExprPtr out = Expr::Make(Kind::kCall, call.result, std::move(arguments));
  out->modifier = RecordModifierOf(call);
  out->call = std::move(call);
  out->location = location;
  AddOperandTextCast(out.get(), context_->names.get());
  if (!IsJsonRecordCall(*out)) return CollationBinder(*this).Apply(std::move(out));
  if (out->arguments[0]->type == out->type) out->modifier = out->arguments[0]->modifier;
  if (ReturnsSet(*out)) return out;
  return CheckInput(std::move(out));
}

SqlResult<ExprPtr> Binder::BindFieldOrCast(const PgQuery__FuncCall& call, const ExprPtr& argument) {
  const std::string_view name = LastWord(COT_NODES(&call, funcname));
  const Oid from = TypeOf(*argument);
  const RowShapePtr shape = FieldsOf(from, argument->modifier);
  const bool is_field = call.n_funcname == 1 && shape != nullptr && FindField(*shape, name) >= 0;
  Oid type = 0;
  if (!is_field) {
    COT_ASSIGN(type, ResolveType(*context_->names, DottedNameOf(COT_NODES(&call, funcname))));
    if (type == 0 || IsRowType(type) || (!IsOfCatalog(type) && IsComposite(from))) return ExprPtr();
    const Pathway::Kind way =
        FindPathway(from, type, CastContext::kExplicit, context_->names.get()).kind;
    if (from != type_oid::kUnknown && way != Pathway::Kind::kSame && way != Pathway::Kind::kText)
      return ExprPtr();
  }
  if (is_field) return SelectField(argument, name, call.location);
  return Coerce(argument, type, -1, CastContext::kExplicit);
}

SqlResult<ExprPtr> Binder::BindBuiltInCall(const PgQuery__FuncCall& call, Exprs arguments,
                                           std::vector<std::set<Place>> captures) {
  const std::string_view name = LastWord(COT_NODES(&call, funcname));
  if (std::ranges::find(kWindowFunctions, name) != kWindowFunctions.end()) {
    return Refuse("42809", fmt::format("window function {} requires an OVER clause", name),
                  call.location);
  }
  if (name == "pg_collation_for" && arguments.size() == 1 && CheckNoAggregateClauses(call))
    return CollationBinder(*this).BindCollationFor(*arguments[0]);
  if (!AggregatesNamed(name).empty()) {
    std::vector<Oid> types;
    for (const ExprPtr& argument : arguments) types.push_back(TypeOf(*argument));
    auto found = ResolveFunction(name, types, false, context_->names.get());
    if (found && found->aggregate != nullptr) {
      for (std::size_t i = 0; i < arguments.size(); ++i) {
        COT_ASSIGN(arguments[i], Coerce(std::move(arguments[i]), found->arguments[i], -1,
                                        CastContext::kImplicit));
      }
      const std::size_t own = arguments.size();
      return BindAggregate(
          call, {.call = std::move(*found), .arguments = std::move(arguments), .own = own},
          std::move(captures));
    }
  }
  const ExprPtr only = arguments.size() == 1 ? arguments[0] : nullptr;
  SqlResult<ExprPtr> out = BindFunction(name, std::move(arguments), call.location);
  if (!out && out.error().state == "42883" && only != nullptr) {
    COT_ASSIGN(ExprPtr other, BindFieldOrCast(call, only));
    if (other != nullptr) out = std::move(other);
  }
  if (!out && out.error().state == "42883" && IsLargeObjectFunction(name))
    return Refuse("0A000", "large objects are not supported", call.location);
  if (!out && out.error().state == "42883" && OrderedSetBinder::NeedsWithinGroup(name)) {
    return Refuse("42809",
                  fmt::format("WITHIN GROUP is required for ordered-set aggregate {}", name),
                  call.location);
  }
  if (const SqlStatus plain = CheckNoAggregateClauses(call); out && !plain)
    return std::unexpected(At(plain.error(), call.location));
  return out;
}

SqlResult<ExprPtr> Binder::BindOverloadedCall(const PgQuery__FuncCall& call, bool in_from,
                                              std::vector<std::set<Place>> captures) {
  RoutineBinder routines(*this);
  COT_ASSIGN(RoutineBinder::Written written, routines.BindArguments(call));
  COT_ASSIGN(ExprPtr of_cluster, ClusterCallBinder(*this).Bind(&written));
  if (of_cluster != nullptr) {
    if (const SqlStatus plain = CheckNoAggregateClauses(call); !plain)
      return std::unexpected(At(plain.error(), call.location));
    return of_cluster;
  }
  const ExprPtr only = written.values.size() == 1 ? written.values[0] : nullptr;
  auto resolved = routines.Resolve(&written);
  if (!resolved && resolved.error().state == "42883" && only != nullptr &&
      written.signature.names.empty() && CheckNoAggregateClauses(call)) {
    COT_ASSIGN(ExprPtr cast, BindFieldOrCast(call, only));
    if (cast != nullptr) return cast;
  }
  COT_ASSIGN(std::optional<RoutineBinder::Resolved> user, std::move(resolved));
  if (!user && !call.func_variadic)
    return BindBuiltInCall(call, std::move(written.values), std::move(captures));
  if (user && KindOf(*user->call.function) == RoutineKind::kAggregate) {
    if (!written.signature.names.empty())
      return Refuse("0A000", "aggregates cannot use named arguments", call.location);
    COT_ASSIGN(AggregateCall aggregate, routines.Aggregate(std::move(*user)));
    return BindAggregate(call, std::move(aggregate), std::move(captures));
  }
  if (const SqlStatus plain = CheckNoAggregateClauses(call); !plain)
    return std::unexpected(At(plain.error(), call.location));
  if (!user) return routines.CallWithArray(std::move(written));
  // FROM names its columns after the function's parameters.
  return routines.Call(std::move(*user), /*inlines=*/!in_from);
}

SqlResult<ExprPtr> Binder::BindCall(const PgQuery__FuncCall& call) {
  const bool in_from = std::exchange(takes_sets_, false);
  if (call.over != nullptr) return BindWindow(call);
  const bool plain = !call.agg_within_group && RoutineBinder(*this).IsPlain(call);
  std::vector<std::set<Place>> captures;  // in case it turns out to be an outer query's aggregate
  if (level_->outer != nullptr &&
      (!plain || !AggregatesNamed(LastWord(COT_NODES(&call, funcname))).empty())) {
    for (const QueryLevel* level = level_; level != nullptr; level = level->outer)
      captures.push_back(level->captures);
  }
  if (call.agg_within_group) return OrderedSetBinder(*this, call).Bind(std::move(captures));
  ExprPtr out;
  if (plain) {
    COT_ASSIGN(Exprs arguments, BindAll(COT_NODES(&call, args)));
    COT_ASSIGN(out, BindBuiltInCall(call, std::move(arguments), std::move(captures)));
  } else {
    COT_ASSIGN(out, BindOverloadedCall(call, in_from, std::move(captures)));
  }
  if (!ReturnsSet(*out) || in_from) return out;
  const bool reads_json = IsJsonRecordCall(*out);
  COT_ASSIGN(out, AddSetCall(std::move(out)));
  if (reads_json) return CheckInput(std::move(out));
  return out;
}

SqlResult<ExprPtr> Binder::AddSetCall(ExprPtr call) {
  const std::string name(call->session != nullptr ? call->session->name
                                                  : call->call.function->name);
  if (level_ == nullptr || !level_->takes_sets) {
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
  ExprPtr out = SlotFor(known->place, *call);
  out->name = name;
  return out;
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
