#pragma once

#include <string_view>
#include <vector>

#include "access/users.h"
#include "sql/catalog/privileges.h"
#include "sql/parse/tree.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

struct GrantTarget {
  TablePtr relation;
  Privileges privileges;
};
/// The tables or sequences of a GRANT or REVOKE. Errors: 42P01, 3F000, 42809, 0LP01, 0A000.
SqlResult<std::vector<GrantTarget>> GrantTargetsOf(const PgQuery__GrantStmt& statement,
                                                   const SessionState& session);

/// Whether the statement lists the privilege, whose name is in lower case. ALL lists none.
bool NamesPrivilege(const PgQuery__GrantStmt& statement, std::string_view name);

/// The cluster's grants cannot express all of PostgreSQL's privileges. Refuses a statement about
/// roles or grants if what it says does not hold for `after`, the users with its change made.
/// Errors: 0A000, 0LP01, 3F000.
SqlStatus CheckGrantEffect(const Node& statement, const access::Users& after,
                           SessionState* session);

}  // namespace coterie::sql
