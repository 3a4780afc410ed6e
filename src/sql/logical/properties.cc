#include "sql/logical/properties.h"

#include <algorithm>
#include <utility>

#include "sql/logical/expressions.h"

namespace coterie::sql::logical {

namespace {

bool HasUniqueIndexOn(const Scan& scan, const ColumnSet& columns) {
  // An index of a parent does not cover its children.
  if (scan.tree != nullptr && !scan.table->is_partitioned()) return false;
  const auto is_given = [&](const catalog::IndexPart& part) {
    return part.column() != 0 && part.key_type() == 0 &&
           columns.Contains(scan.first + static_cast<int>(part.column()) - 1);
  };
  return std::ranges::any_of(scan.table->stored.indexes(), [&](const catalog::Index& index) {
    return index.unique() && !index.invalid() && index.predicate().empty() &&
           std::ranges::all_of(index.parts(), is_given);
  });
}

}  // namespace

void AddKnownConditions(const Node& node, Exprs* out) {
  const bool inner = node.kind == Kind::kJoin && node.join == JoinKind::kInner;
  if (inner || node.kind == Kind::kFilter)
    out->insert(out->end(), node.conditions.begin(), node.conditions.end());
  if (inner) AddKnownConditions(*node.inputs[1], out);
  const bool keeps_rows = node.kind == Kind::kFilter || node.kind == Kind::kCompute ||
                          (node.kind == Kind::kJoin && node.join != JoinKind::kFull);
  if (keeps_rows) AddKnownConditions(*node.input(), out);
}

std::optional<Equality> SplitEquality(const Expr& condition, const ColumnSet& inner) {
  if (condition.kind != Expr::Kind::kCompare || condition.comparison != Comparison::kEqual ||
      IsVolatile(condition)) {
    return std::nullopt;
  }
  for (const std::size_t side : {0, 1}) {
    const ExprPtr& a = condition.arguments[side];
    const ExprPtr& b = condition.arguments[1 - side];
    const ColumnSet columns = ColumnsOf(*a);
    if (!columns.empty() && inner.ContainsAll(columns) && !ColumnsOf(*b).Intersects(inner))
      return Equality{.inner = a, .outer = b, .type = condition.compared};
  }
  return std::nullopt;
}

ColumnSet EquatedColumns(const Exprs& conditions, const ColumnSet& columns) {
  ColumnSet out;
  for (const ExprPtr& condition : conditions) {
    const std::optional<Equality> equality = SplitEquality(*condition, columns);
    if (equality && ColumnOf(*equality->inner) >= 0) out.Add(ColumnOf(*equality->inner));
  }
  return out;
}

bool IsUniqueOn(const Node& node, ColumnSet columns) {
  const auto is_given = [&](const SortKey& key) { return columns.Contains(key.column); };
  switch (node.kind) {
    case Kind::kScan:
      return HasUniqueIndexOn(*node.scan, columns);
    case Kind::kFilter:
      columns.Add(EquatedColumns(node.conditions, node.outputs));
      return IsUniqueOn(*node.input(), std::move(columns));
    case Kind::kCompute:
    case Kind::kSort:
    case Kind::kLimit:
    case Kind::kBarrier:
      return IsUniqueOn(*node.input(), std::move(columns));
    case Kind::kGroup:
      return node.sets.size() == 1 && columns.ContainsAll(ColumnSet(node.columns));
    case Kind::kDistinct:
      return std::ranges::all_of(node.keys, is_given);
    default:
      return false;
  }
}

}  // namespace coterie::sql::logical
