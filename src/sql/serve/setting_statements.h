#pragma once

#include "sql/parse/tree.h"
#include "sql/state/actor.h"

// The statements that change what state/stored_settings.h keeps. Errors: 42501, 42704, 3D000, those
// of SET.

namespace coterie::sql {

SqlStatus AlterRoleSetting(SessionState& session, const PgQuery__AlterRoleSetStmt& statement);
SqlStatus AlterDatabaseSetting(SessionState& session,
                               const PgQuery__AlterDatabaseSetStmt& statement);
/// Requires: it is about a role or a database.
SqlStatus CommentOnSharedObject(SessionState& session, const PgQuery__CommentStmt& statement);

}  // namespace coterie::sql
