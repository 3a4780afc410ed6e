#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/catalog/acl.h"
#include "sql/catalog/catalog.h"

// The catalog's entries as objects with an owner and an ACL, whatever their kind.

namespace coterie::sql {

// PostgreSQL's predefined roles [PG15 §22.5]. The others exist and allow nothing more.
inline constexpr RoleId kDatabaseOwnerRole = 6171, kReadAllRole = 6181, kWriteAllRole = 6182,
                        kCheckpointRole = 4544, kReadAllStatisticsRole = 3375;
inline constexpr std::array<std::pair<RoleId, std::string_view>, 12> kPredefinedRoles = {{
    {kDatabaseOwnerRole, "pg_database_owner"},
    {kReadAllRole, "pg_read_all_data"},
    {kWriteAllRole, "pg_write_all_data"},
    {3373, "pg_monitor"},
    {3374, "pg_read_all_settings"},
    {3375, "pg_read_all_stats"},
    {3377, "pg_stat_scan_tables"},
    {4569, "pg_read_server_files"},
    {4570, "pg_write_server_files"},
    {4571, "pg_execute_server_program"},
    {4200, "pg_signal_backend"},
    {kCheckpointRole, "pg_checkpoint"},
}};

struct SecuredEntry {
  Oid oid = 0;
  Oid system_table = 0;  ///< that lists it
  Oid schema = 0;        ///< 0: it is a schema
  AclKind kind = AclKind::kTable;
  std::string_view word;  ///< as errors call it: "table", "function"
  std::string name;
  catalog::Security security;
};
/// Nullopt: there is no such entry.
std::optional<SecuredEntry> FindSecured(const Catalog& catalog, Oid entry);
/// The entry of an enum, a domain or a composite type, or of the elements of an array of those.
/// Nullopt: the type is built in, or is a table's.
std::optional<SecuredEntry> FindSecuredType(const Catalog& catalog, Oid type);
/// The OIDs of all entries.
std::vector<Oid> AllEntries(const Catalog& catalog);

/// Whether it is a temporary object that every role of its session may use and change.
inline bool BelongsToSession(Oid schema, const catalog::Security& security) {
  return schema == kTemporary && !security.exact();
}
inline bool BelongsToSession(const Table& relation) {
  return BelongsToSession(relation.stored.schema(), relation.stored.security());
}

inline constexpr Oid kPgLargeObject = 2613;
/// Whether it is one of the system tables that PUBLIC may not read.
inline bool IsRestrictedSystemTable(const Table& relation) {
  if (relation.oid() >= kFirstUserOid) return false;
  const std::string_view name = relation.name();
  return relation.oid() == kPgLargeObject || name == "pg_authid" || name == "pg_shadow" ||
         name == "pg_statistic" || name == "pg_statistic_ext_data";
}

AclKind AclKindOf(const Table& relation);
/// "table", "view", "materialized view", "sequence" or "type".
std::string_view WordOfRelation(const Table& relation);
/// Everybody may use a schema that is built in or older than format version 11.
catalog::Security SecurityOf(const catalog::Schema& schema);
/// Null: it has the default.
const catalog::Acl* FindLanguageAcl(const Catalog& catalog, std::string_view language);
/// `schema` kPgCatalog: for the whole database. Null: there is none.
const catalog::DefaultAcl* FindDefaultAcl(const Catalog& catalog, Oid schema, RoleId role,
                                          AclKind kind);

/// A row of pg_shdepend.
struct RoleReference {
  enum class Type : char { kOwner = 'o', kAcl = 'a', kPolicy = 'r' };
  RoleId role = 0;
  Type type = Type::kOwner;
  Oid system_table = 0;
  Oid object = 0;
  int column = 0;                ///< from 1; 0: the object as a whole
  std::string_view word;         ///< with `name`, it describes the object
  std::string_view name;         ///< valid during the call
  bool is_simple_grant = false;  ///< a privilege on a whole object, without grant option
};
inline constexpr Oid kPgDefaultAcl = 826;
/// Includes PUBLIC. The same reference may come more than once.
void ForEachRoleReference(const Catalog& catalog,
                          const std::function<void(const RoleReference&)>& visit);

}  // namespace coterie::sql
