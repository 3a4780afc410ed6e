#pragma once

#include "sql/logical/table_tree.h"

namespace coterie::sql {

struct SessionState;

/// Of a partitioned table that is the root, or above or below it. Valid as long as the tree.
SqlResult<const TableTree::Partitioning*> PartitioningOf(SessionState& session,
                                                         const TableTree& tree, const Table& table);

}  // namespace coterie::sql
