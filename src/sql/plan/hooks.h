#pragma once

#include <map>
#include "sql/hooks.h"
#include "sql/logical/node.h"

namespace coterie::sql {

struct SessionState;

/// Partitions are bound only after pruning, so the planner calls the binder for them.
struct PlanHooks {
  /// See bind/partitioning.h.
  SqlResult<const TableTree::Partitioning*> (&partitioning_of)(SessionState& session,
                                                               const TableTree& tree,
                                                               const Table& table);
  /// See bind/index_entry.h.
  std::map<Oid, logical::IndexForm> (&index_forms_of)(SessionState& session, const TablePtr& table,
                                                      ColumnId first);
};

}  // namespace coterie::sql
