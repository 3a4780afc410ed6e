#pragma once

#include "sql/logical/table_tree.h"
#include "sql/run/execution.h"

/// Which partition a row belongs to. A `row` begins with the columns of the tree's root.
namespace coterie::sql {

/// The partition without partitions of its own that accepts the row. Errors: 23514, there is none,
/// or the root is a partition and does not accept the row; those of the keys' expressions.
/// Requires: the root is partitioned.
runtime::Task<SqlResult<const TableTree::Member*>> RouteRow(Execution* execution,
                                                            const TableTree* tree, const Row* row);

/// Whether the row is within the bounds of the root and of all partitions above it. True if the
/// root is no partition.
runtime::Task<SqlResult<bool>> FitsPartition(Execution* execution, const TableTree* tree,
                                             const Row* row);

/// 23514, for a row that does not fit. It has no detail.
SqlError OutsidePartition(const Table& partition, const Catalog& catalog);

}  // namespace coterie::sql
