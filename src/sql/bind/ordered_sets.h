#pragma once

#include <set>
#include <string_view>
#include <vector>

#include "sql/bind/binder.h"

namespace coterie::sql {

/// Binds one call with WITHIN GROUP, as an aggregate and a function of its result
/// (types/ordered_sets.h).
class OrderedSetBinder {
 public:
  OrderedSetBinder(Binder& binder, const PgQuery__FuncCall& call);

  /// Whether a built-in aggregate of that name always needs WITHIN GROUP.
  static bool NeedsWithinGroup(std::string_view name);
  /// `captures`: as for Binder::BindAggregate. Errors: 42883, 42809, 42803, 42804, 0A000.
  SqlResult<ExprPtr> Bind(std::vector<std::set<Place>> captures);

 private:
  SqlStatus BindArguments();
  std::unexpected<SqlError> NoSuchAggregate() const;
  /// The aggregate gets the only value of WITHIN GROUP, in that order.
  SqlStatus SortOnlyValue(const Aggregate& aggregate, Oid result);
  SqlStatus BindMode();
  SqlStatus BindPercentile();
  SqlStatus BindHypothetical();
  /// `depth`: how many queries further out the aggregate belongs.
  SqlStatus CheckDirectArguments(int depth) const;

  Binder& binder_;
  const PgQuery__FuncCall& call_;
  const std::string_view name_;
  std::vector<ExprPtr> direct_;
  std::vector<ExprPtr> values_;  // of WITHIN GROUP
  AggregateCall aggregate_;
  const Function* final_ = nullptr;  // of direct_ and the aggregate's result; null: there is none
  Oid result_ = 0;
};

}  // namespace coterie::sql
