#pragma once

#include "keyspace/placement.h"
#include "sql/define/tables/table_commands.h"

// The storage parameters confine_to, leaders_in and non_voters of tables and partitions.
namespace coterie::sql {

/// Where new storages of a relation go. An inline view follows its source, and a sequence the table
/// that owns it. Error: 22023.
SqlResult<keyspace::Placement> PlacementOfRelation(const Catalog& catalog,
                                                   const catalog::Relation& relation);

/// Copies the placement among the options into a new materialized view, which keeps no others.
void SetViewPlacement(Nodes options, catalog::Relation* view);

/// A partition without a placement gets its parent's, and one without confine_to gets that. Errors:
/// those of CheckPartitionPlacement.
SqlStatus InheritPlacement(const catalog::Relation& parent, catalog::Relation* partition);
/// Errors: 22023; 42P17, the partition may be stored where its parent may not.
SqlStatus CheckPartitionPlacement(const catalog::Relation& parent,
                                  const catalog::Relation& partition);

/// To be called after SET or RESET has changed the options of a table that had the placement
/// `before`. A table with another placement is rewritten, and so are the partitions that follow it.
SqlStatus ApplyNewPlacement(const AlterCommand& command, const keyspace::Placement& before);

}  // namespace coterie::sql
