#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/catalog/secured.h"
#include "sql/state/actor.h"

// What any role has on each kind of object: by ACLs, by the cluster's grants on keys, and as a
// member of a predefined role.

namespace coterie::sql {

/// "permission denied for table t": 42501.
std::unexpected<SqlError> DenyPrivilege(std::string_view word, std::string_view name);
/// "must be owner of table t": 42501.
std::unexpected<SqlError> DenyOwnership(std::string_view word, std::string_view name);

HeldPrivileges HeldOn(const Actor& actor, const catalog::Security& security, AclKind kind);
HeldPrivileges HeldOn(const SessionState& session, const Actor& actor, const Table& relation);
/// Only by the column's own ACL.
HeldPrivileges HeldOnColumn(const Actor& actor, const Table& relation, int column);
HeldPrivileges HeldOnSchema(const Actor& actor, const catalog::Schema& schema);
/// A schema from before format version 12 is open: every role has USAGE on it, until it is migrated
/// or USAGE is revoked from any role. Whether that is more than its ACL says.
bool IsOpenWithoutGrant(const catalog::Schema& schema);
/// Whether it has USAGE. With `strict`, it is not enough that the schema is open.
bool MayUseSchema(const Actor& actor, const catalog::Schema& schema, bool strict = false);
HeldPrivileges HeldOnLanguage(const Actor& actor, const Catalog& catalog, std::string_view name);
HeldPrivileges HeldOnDatabase(const SessionState& session, const Actor& actor,
                              const std::string& database);
/// "sql" and "plpgsql", which all users may be allowed to use.
bool IsTrustedLanguage(std::string_view language);

// For the current user. Error: 42501.

SqlStatus CheckDatabasePrivilege(const SessionState& session, Privileges privilege);
SqlStatus CheckMayCreateIn(const SessionState& session, const Catalog& catalog, Oid schema);
SqlStatus CheckTypeUsage(const SessionState& session, const Catalog& catalog, Oid type);
SqlStatus CheckLanguageUsage(const SessionState& session, std::string_view language);
SqlStatus CheckSchemaUsage(const SessionState& session, Oid schema);
/// The resolver lets every role into an open schema, but a SECURITY DEFINER function there needs a
/// grant of USAGE.
SqlStatus CheckOpenSchemaCall(const SessionState& session, const catalog::Function& function);

/// Whether a table's policies limit a role. A grant on the keyspace does not exempt it.
enum class PolicyScope : std::uint8_t {
  kNone,
  kAll,
};
PolicyScope PolicyScopeOf(const Actor& actor, const Table& table);

}  // namespace coterie::sql
