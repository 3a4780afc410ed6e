#pragma once

#include <string_view>

#include "sql/catalog/catalog.h"
#include "sql/error.h"
#include "sql/parse/tree.h"

namespace coterie::sql {

class Definer;
class TableDrafts;

/// CREATE [OR REPLACE] [CONSTRAINT] TRIGGER.
SqlStatus CreateTrigger(Definer& definer, const Node& statement);

/// ALTER TABLE ... ENABLE or DISABLE TRIGGER. `recurses`: also in the table's partitions. ALL
/// includes the checks and actions of foreign keys. Errors: 42704, 42501.
SqlStatus SetTriggerState(TableDrafts& drafts, Oid table, const PgQuery__AlterTableCmd& command,
                          bool recurses);

/// Null: the relation has none of that name.
catalog::Trigger* FindTrigger(catalog::Relation* relation, std::string_view name);
/// Adds the trigger, or replaces the one of its name.
void PutTrigger(catalog::Trigger trigger, catalog::Relation* relation);
/// A row trigger of a partitioned table, as a partition has it. It has no OIDs yet.
catalog::Trigger CopyOfTrigger(catalog::Trigger trigger, const catalog::Relation& parent,
                               const catalog::Relation& child);
/// 42710.
std::unexpected<SqlError> TriggerExists(std::string_view name, const catalog::Relation& relation);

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
