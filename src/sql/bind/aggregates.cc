// Calls of aggregate functions, and the query that each belongs to.

#include <fmt/format.h>

#include <algorithm>
#include <climits>
#include <utility>

#include "base/status.h"
#include "sql/bind/binder.h"

namespace coterie::sql {

namespace {

/// [PG15 §4.2.7]: an aggregate belongs to the innermost query whose columns it uses. Returns how
/// many queries further out that is.
int OwnerDepth(const AggregateCall& aggregate, const QueryLevel* level) {
  int depth = INT_MAX;
  for (const auto* const list : {&aggregate.arguments, &aggregate.filter}) {
    for (const ExprPtr& one : *list)
      ForEachPlace(*one, [&](Place place) { depth = std::min(depth, place.depth); });
  }
  if (depth == INT_MAX) return 0;
  for (int i = 0; i < depth; ++i) level = level->outer;
  return level->arguments ? 0 : depth;
}

/// Equal for calls that have the same result.
std::string AggregateText(const AggregateCall& aggregate) {
  std::string text =
      fmt::format("{}/{}/{}", aggregate.call.aggregate->oid, aggregate.own, aggregate.distinct);
  for (const SortKey& key : aggregate.order)
    text += fmt::format("{}{}", key.descending, key.nulls_first);
  for (const ExprPtr& filter : aggregate.filter) text += TextOf(*filter);
  for (const ExprPtr& argument : aggregate.arguments) text += "," + TextOf(*argument);
  return text;
}

}  // namespace

SqlResult<ExprPtr> Binder::BindAggregate(const PgQuery__FuncCall& call, AggregateCall aggregate,
                                         std::vector<std::set<Place>> captures) {
  if (aggregate.arguments.empty() && !call.agg_star) {
    return Refuse("42809",
                  fmt::format("{}(*) must be used to call a parameterless aggregate function",
                              LastWord(COT_NODES(&call, funcname))),
                  call.location);
  }
  aggregate.distinct = call.agg_distinct != 0;
  COT_TRY(BindAggregateOrder(call, &aggregate));
  if (call.agg_filter != nullptr) {
    COT_ASSIGN(aggregate.filter.emplace_back(), BindBool(call.agg_filter, "FILTER"));
  }
  const int depth = OwnerDepth(aggregate, level_);
  if (depth == 0) return AddAggregate(call, std::move(aggregate));

  // It is bound again in its owner; the queries in between look only at its result.
  QueryLevel* owner = level_;
  for (int i = 0; i < depth; ++i, owner = owner->outer)
    owner->captures = std::move(captures[static_cast<std::size_t>(i)]);
  const auto has_subquery = [](const ExprPtr& e) { return HasSubquery(*e); };
  if (owner->shared != shared_ && (std::ranges::any_of(aggregate.arguments, has_subquery) ||
                                   std::ranges::any_of(aggregate.filter, has_subquery))) {
    return Refuse("0A000", "outer-level aggregate cannot use a nested CTE", call.location);
  }
  QueryLevel* const inner = std::exchange(level_, owner);
  const SqlResult<ExprPtr> result = BindCall(call);
  level_ = inner;
  if (!result) return result;
  Capture(depth, **result);
  return Deepened(*result, depth);
}

SqlStatus Binder::BindAggregateOrder(const PgQuery__FuncCall& call, AggregateCall* out) {
  for (const Node* node : COT_NODES(&call, agg_order)) {
    COT_ASSIGN(ExprPtr value, Bind(node->sort_by->node));
    COT_ASSIGN(value, Settle(std::move(value)));
    const auto is_same = [&](const ExprPtr& argument) {
      const bool converted =
          argument->kind == Expr::Kind::kCast && argument->context == CastContext::kImplicit;
      return TextOf(converted ? *argument->arguments[0] : *argument) == TextOf(*value);
    };
    if (out->distinct && std::ranges::none_of(out->arguments, is_same)) {
      return Refuse("42P10",
                    "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument "
                    "list",
                    call.location);
    }
    COT_ASSIGN(out->order.emplace_back(),
               KeyOf(*node->sort_by, static_cast<int>(out->arguments.size()), value->type));
    out->arguments.push_back(std::move(value));
  }
  for (std::size_t i = 0; out->distinct && i < out->own; ++i) {
    COT_ASSIGN(out->arguments[i], Settle(std::move(out->arguments[i])));
    COT_ASSIGN(const SortKey key, EqualityOf(static_cast<int>(i), out->arguments[i]->type));
    // PostgreSQL removes duplicates by sorting, and applications rely on the order that results.
    if (out->user != nullptr || out->call.aggregate->name.ends_with("_agg"))
      out->order.push_back(key);
  }
  return {};
}

SqlResult<ExprPtr> Binder::AddAggregate(const PgQuery__FuncCall& call, AggregateCall aggregate) {
  using Computed = QueryLevel::Computed;
  if (!level_->clause.empty()) {
    return Refuse("42803", fmt::format("aggregate functions are not allowed in {}", level_->clause),
                  call.location);
  }
  for (const auto* const list : {&aggregate.arguments, &aggregate.filter}) {
    COT_TRY(CheckNoSets(*list, "aggregate function calls"));
    for (const ExprPtr& one : *list) {
      if (level_->Has(*one, Computed::kAggregate))
        return Refuse("42803", "aggregate function calls cannot be nested", call.location);
      if (level_->Has(*one, Computed::kWindow)) {
        return Refuse("42803", "aggregate function calls cannot contain window function calls",
                      call.location);
      }
    }
  }
  const Oid type = aggregate.call.result;
  std::string text = AggregateText(aggregate);
  const auto varies = [](const ExprPtr& e) { return IsVolatile(*e); };
  const auto known = std::ranges::any_of(aggregate.arguments, varies)
                         ? level_->aggregate_texts.end()
                         : std::ranges::find(level_->aggregate_texts, text);
  const auto at = static_cast<std::size_t>(known - level_->aggregate_texts.begin());
  if (known == level_->aggregate_texts.end()) {
    aggregate.place = NewPlace(Computed::kAggregate);
    level_->aggregates.push_back(std::move(aggregate));
    level_->aggregate_texts.push_back(std::move(text));
  }
  return Expr::Slot(level_->aggregates[at].place, type, -1,
                    std::string(LastWord(COT_NODES(&call, funcname))));
}

}  // namespace coterie::sql
