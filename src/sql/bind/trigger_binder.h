#pragma once

#include <set>

#include "sql/bind/binder.h"

namespace coterie::sql {

/// Binds the WHEN conditions of triggers.
class TriggerBinder {
 public:
  struct When {
    ExprPtr condition;  ///< over the columns of OLD, followed by those of NEW
    // The columns that it reads, from 0.
    std::set<int> old_columns{};
    std::set<int> new_columns{};
  };
  /// Errors: 0A000, it has a subquery; those of the expression. Requires: `binder` is new.
  static SqlResult<When> BindWhen(Binder& binder, const TablePtr& table, const Node* condition);

  static catalog::Bindings ConditionBindings(const Table& table, const catalog::Trigger& trigger);
  /// A stored trigger of the table, which outlives the result.
  static SqlResult<TableRules::Trigger> Bind(SessionState& session, const TablePtr& table,
                                             const catalog::Trigger& trigger);
};

}  // namespace coterie::sql
