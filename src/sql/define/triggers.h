#pragma once

#include "sql/catalog/catalog.h"
#include "sql/error.h"

namespace coterie::sql {

/// Gives a new partition copies of its parent's row triggers. For the partitions below it, call it
/// again from the top down. `catalog` gives the OIDs. Errors: 42710, the partition has a trigger of
/// such a name; 0A000, it has a row trigger with a transition table.
SqlStatus InheritTriggers(const catalog::Relation& parent, catalog::Relation* child,
                          Catalog* catalog);
/// Removes the copies of triggers that the parent does not have; `parent` null: all copies. Call it
/// with null for a detached partition, and then from the top down for the partitions below it.
void DisinheritTriggers(const catalog::Relation* parent, catalog::Relation* child);
/// For a table that gets a parent. Error: 0A000, it has a row trigger with a transition table.
SqlStatus CheckTriggersOfChild(const catalog::Relation& child);

}  // namespace coterie::sql
