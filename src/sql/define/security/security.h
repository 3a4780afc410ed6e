#pragma once

#include "runtime/task.h"
#include "sql/catalog/secured.h"
#include "sql/parse/tree.h"

// The statements about owners, privileges and policies that change the catalog. Errors: 42501,
// 42704, and those of their objects' names.

namespace coterie::sql {

class Definer;

// Commands of ALTER TABLE. The caller saves the relation.

/// Also changes the owner of its sequences.
SqlStatus ChangeRelationOwner(Definer& definer, const PgQuery__RoleSpec& owner,
                              catalog::Relation* relation);
/// ENABLE, DISABLE, FORCE or NO FORCE ROW LEVEL SECURITY. Error: also 42809.
SqlStatus SetRowSecurity(Definer& definer, PgQuery__AlterTableType command,
                         catalog::Relation* table);

// grants.cc
SqlStatus RunGrant(Definer& definer, const Node& statement);
SqlStatus AlterDefaultPrivileges(Definer& definer, const Node& statement);
/// The entry of a type that GRANT or OWNER TO names. Nullopt: it is built in, or a table's.
SqlResult<std::optional<SecuredEntry>> FindNamedType(Definer& definer, Nodes name, bool domain);

// ownership.cc
SqlStatus AlterObjectOwner(Definer& definer, const Node& statement);
SqlStatus ReassignOwned(Definer& definer, const Node& statement);
runtime::Task<SqlStatus> DropOwned(Definer* definer, const Node* statement);

// policies.cc
SqlStatus CreatePolicy(Definer& definer, const Node& statement);
SqlStatus AlterPolicy(Definer& definer, const Node& statement);
SqlStatus RenamePolicy(Definer& definer, const Node& statement);
SqlStatus CommentOnPolicy(Definer& definer, const Node& statement);
SqlStatus DropPolicy(Definer& definer, const Node& statement);

}  // namespace coterie::sql
