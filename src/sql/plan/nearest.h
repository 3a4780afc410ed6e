#pragma once

#include <optional>

#include "sql/logical/node.h"
#include "sql/plan/scan_choice.h"
#include "sql/plan/table_scan.h"

// ORDER BY a distance between vectors, with LIMIT.
namespace coterie::sql {

/// Whether a step of the tree computes the column as such a distance.
bool IsDistanceColumn(const logical::Node& node, ColumnId column);

/// The value of a column of `compute`, if it is a distance whose subqueries do not depend on the
/// row; else null. A search runs those again, which can only change the rows that it proposes.
ExprPtr DistanceWithSubquery(const logical::Node& compute, const Expr& column);

/// Whether a subquery in it reads one of the columns.
bool HasSubqueryOver(const Expr& e, const ColumnSet& columns);

/// If only projections lie between a sort with a limit and a scan of a table, has the shards send
/// only the nearest rows. Requires: the steps below the sort are not shared yet.
void PushNearestRows(const Sort& sort);

namespace indexing {

/// The cheapest search of a vector index that gives the goal's first key; nullopt: there is none.
std::optional<Path> NearestPath(const AccessContext& context, std::span<const IndexShape> shapes,
                                const TableConditions& conditions, double rows);

}  // namespace indexing
}  // namespace coterie::sql
