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
/// With `strict`, USAGE is checked even if it has never been revoked on the schema (MayUseSchema).
SqlStatus CheckSchemaUsage(const SessionState& session, Oid schema, bool strict = false);

/// For which commands a table's policies limit a role.
enum class PolicyScope : std::uint8_t {
  kNone,
  kWrites,  ///< it may read all keys of the keyspace, which no policy could prevent
  kAll,
};
PolicyScope PolicyScopeOf(const Actor& actor, const Table& table);

}  // namespace coterie::sql
