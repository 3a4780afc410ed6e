#include "sql/plan/scan_choice.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/inverted_layout.h"
#include "sql/logical/expressions.h"
#include "sql/plan/implication.h"
#include "sql/plan/normal_form.h"
#include "sql/types/type.h"

namespace coterie::sql::indexing {

namespace {

/// Those whose very values can be read from an entry of a secondary index.
ColumnSet ColumnsInEntries(const IndexShape& shape, const logical::Scan& scan) {
  ColumnSet out;
  for (std::size_t i = 0; i < shape.parts.size(); ++i) {
    const IndexShape::Part& part = shape.parts[i];
    if (part.column >= 0 && (i < shape.own_parts || IsExactInKey(part.key.type)))
      out.Add(part.column);
  }
  for (const std::uint32_t column : shape.index->include())
    out.Add(scan.first + static_cast<int>(column) - 1);
  return out;
}

/// The given conditions that neither the bounds nor the index's predicate make true.
logical::Exprs RemainingConditions(const AccessContext& context, const TableConditions& conditions,
                                   const ScanChoice& choice) {
  std::vector<bool> remains(conditions.given.size());
  for (std::size_t i = 0; i < conditions.conjuncts.size(); ++i) {
    const ExprPtr& conjunct = conditions.conjuncts[i];
    const bool holds =
        choice.match.consumed[i] || (!choice.predicate.empty() && !IsVolatile(*conjunct) &&
                                     Implies(choice.predicate, conjunct, &context.estimator));
    if (!holds) remains[conditions.origins[i]] = true;
  }
  logical::Exprs out;
  for (std::size_t i = 0; i < remains.size(); ++i) {
    if (remains[i]) out.push_back(conditions.given[i]);
  }
  return out;
}

/// Finds out whether the rows need to be fetched, and what can be tested before that.
void UseEntries(const AccessContext& context, ScanChoice* choice) {
  const logical::Scan& scan = context.request.scan;
  const ColumnSet available = ColumnsInEntries(*choice->shape, scan);
  const auto are_available = [&](const ColumnSet& columns) {
    return available.ContainsAll(columns.Intersection(context.own));
  };
  choice->covered = context.options.indexonlyscan && scan.key < 0 &&
                    are_available(context.request.goal.needed) &&
                    are_available(ColumnsOf(choice->conditions));
  if (choice->covered) return;
  for (ExprPtr& one : std::exchange(choice->conditions, {})) {
    // An earlier condition may be what keeps this one from failing.
    const bool early = are_available(ColumnsOf(*one)) && !IsVolatile(*one) && !HasSubquery(*one) &&
                       (choice->conditions.empty() || IsLeakproof(*one, context.own));
    (early ? choice->entry_conditions : choice->conditions).push_back(std::move(one));
  }
}

/// An inverted index gives its rows in the order of the primary key, and only forward.
IndexOrder OrderOfRowKeys(const AccessContext& context, const IndexShape& shape,
                          const TableConditions& conditions) {
  if (context.request.goal.order.empty()) return {};
  IndexShape rows{.index = context.request.scan.table->primary(),
                  .ends_with_primary_key = shape.ends_with_primary_key};
  rows.parts.assign(shape.parts.begin() + static_cast<std::ptrdiff_t>(shape.own_parts),
                    shape.parts.end());
  rows.own_parts = rows.parts.size();
  ScanRequest forward = context.request;
  forward.reverse_scans = false;
  return OrderOfIndex(rows, conditions, forward, context.own, /*one_row=*/false);
}

/// Whether the keys of the rows that an inverted index finds hold all that is wanted of them.
bool AreRowKeysEnough(const AccessContext& context, const ScanChoice& choice) {
  if (!context.options.indexonlyscan || context.request.scan.key >= 0 || !choice.conditions.empty())
    return false;
  // Such an entry may have outlasted its row (run/scan/row_fetcher.cc).
  if (choice.inverted->has_expressions && !choice.shape->index->records_values()) return false;
  ColumnSet available;
  for (const IndexShape::Part& part :
       std::span(choice.shape->parts).subspan(choice.shape->own_parts)) {
    if (IsExactInKey(part.key.type)) available.Add(part.column);
  }
  return available.ContainsAll(context.request.goal.needed.Intersection(context.own));
}

}  // namespace

std::optional<ScanChoice> ConsiderIndex(const AccessContext& context, const IndexShape& shape,
                                        const TableConditions& conditions) {
  ScanChoice out{.shape = &shape};
  if (shape.index != nullptr && IsInverted(*shape.index)) {
    out.inverted = MatchInvertedIndex(shape, conditions, context.own);
    if (!out.inverted) return std::nullopt;
    out.match.consumed = out.inverted->consumed;
    out.order = OrderOfRowKeys(context, shape, conditions);
  } else {
    out.match = MatchIndex(shape, conditions);
    out.order = OrderOfIndex(shape, conditions, context.request, context.own, out.match.one_row);
  }
  if (!context.request.goal.order.empty() && out.order.sorted == 0) return std::nullopt;
  if (out.is_secondary() && out.is_sequential()) return std::nullopt;
  if (shape.predicate != nullptr) {
    for (const ExprPtr& one : *shape.predicate) {
      out.predicate.push_back(Normalized(one, nullptr));
      if (!Implies(conditions.conjuncts, out.predicate.back(), &context.estimator))
        return std::nullopt;
    }
  }
  out.conditions = RemainingConditions(context, conditions, out);
  if (out.inverted) {
    out.inverted->needs_only_keys = AreRowKeysEnough(context, out);
  } else if (out.is_secondary()) {
    UseEntries(context, &out);
  }
  return out;
}

}  // namespace coterie::sql::indexing
