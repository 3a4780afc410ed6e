#pragma once

#include <map>
#include <string_view>

#include "access/users.h"
#include "sql/run/session_state.h"

namespace coterie::sql {

// What users may do with tables, in the cluster's own model of grants (src/access): the right to a
// table is the right to a key of the database's keyspace, that of its entry in the catalog followed
// by its identity. Who may read and write all of that has every table, and makes and drops them.

/// Whether this node knows who may change what: one that has been cut off for too long serves who
/// only looks. Error: 57P03.
SqlStatus CheckMayChange(const SessionState& session);

access::Grant GrantOn(const std::string& keyspace, const Table& relation, std::uint8_t access);

/// `uses`: Binder::uses. Who changes rows, or locks them, needs to read them, too. Errors: 42501,
/// and as CheckMayChange.
SqlStatus CheckRights(const SessionState& session, const std::map<Oid, bool>& uses, bool locks);
/// Of a sequence: those of the table whose column it fills will do. Error: 42501.
SqlStatus CheckMayDraw(const SessionState& session, const Table& sequence);
/// Whether it may change the catalog. Error: 42501.
SqlStatus CheckMayDefine(const SessionState& session);

/// The same as has_table_privilege tells it: `user` "" is the session's own. True of one that there
/// is not, while users are not asked for.
bool HasPrivilege(const SessionState& session, std::string_view user, Oid table,
                  std::string_view privilege);

}  // namespace coterie::sql
