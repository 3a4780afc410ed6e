#pragma once

#include "coterie/sql.pb.h"
#include "sql/error.h"
#include "sql/parse/tree.h"

// The commands of ALTER TABLE about security. The caller saves the relation.

namespace coterie::sql {

class Definer;

/// Also changes the owner of its sequences. Errors: 42501, 42704, 0A000.
SqlStatus ChangeRelationOwner(Definer& definer, const PgQuery__RoleSpec& owner,
                              catalog::Relation* relation);
/// ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY. Errors: 42809, 0A000.
SqlStatus SetRowSecurity(Definer& definer, PgQuery__AlterTableType command,
                         catalog::Relation* table);

}  // namespace coterie::sql
