#include <algorithm>
#include <map>
#include <utility>

#include "sql/logical/equivalence.h"
#include "sql/logical/expressions.h"
#include "sql/logical/properties.h"
#include "sql/rewrite/rules.h"

namespace coterie::sql {

logical::Exprs ImpliedConstants(const logical::Exprs& known, const ColumnSet& columns,
                                const ColumnSet& targets) {
  std::vector<logical::Equality> constants;
  std::map<ColumnId, logical::Exprs> settled;
  for (const ExprPtr& condition : known) {
    auto equality = logical::SplitEquality(*condition, columns);
    if (!equality || ColumnOf(*equality->inner) < 0 || HasSubquery(*equality->outer)) continue;
    settled[ColumnOf(*equality->inner)].push_back(equality->outer);
    constants.push_back(std::move(*equality));
  }
  logical::Exprs out;
  if (constants.empty()) return out;
  logical::Equivalences classes;
  for (const ExprPtr& condition : known) classes.Add(*condition, columns);
  for (const logical::Equality& constant : constants) {
    for (const ExprPtr& member : classes.ClassOf(*constant.inner, constant.type)) {
      const ColumnId column = ColumnOf(*member);
      // A second value shows the scan that no row may have both.
      logical::Exprs& values = settled[column];
      const auto is_known = [&](const ExprPtr& value) { return IsSame(*value, *constant.outer); };
      if (values.size() > 1 || std::ranges::any_of(values, is_known) || !targets.Contains(column))
        continue;
      values.push_back(constant.outer);
      out.push_back(MakeComparison(Comparison::kEqual, constant.type, member, constant.outer));
    }
  }
  return out;
}

}  // namespace coterie::sql
