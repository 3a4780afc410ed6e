#pragma once

#include "sql/serve/sql_session.h"

namespace coterie::sql {

/// OWNER TO and AUTHORIZATION of a definition that has run. The catalog records no owners: ALL on a
/// database is ownership of everything in it. So the new owner of a database is granted that, and
/// the new owner of another object must have it already. Errors: 0A000, 42704, 42501.
SqlStatus ApplyOwners(SqlSession* session, const Node* statement);

}  // namespace coterie::sql
