#include "sql/state/object_rights.h"

#include <fmt/format.h>

#include "sql/state/key_grants.h"
#include "sql/state/logins.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

HeldPrivileges EverythingOf(AclKind kind) { return {AllPrivilegesOf(kind), AllPrivilegesOf(kind)}; }

bool HasDataRole(const Actor& actor) {
  return actor.roles.contains(kReadAllRole) || actor.roles.contains(kWriteAllRole);
}

Privileges HeldByKeys(const SessionState& session, const Actor& actor, const Table& relation) {
  const access::Rights& rights = *RightsOf(session, actor);
  const std::string& keyspace = session.database.keyspace();
  const Privileges held = PrivilegesByKeys(rights, keyspace, relation);
  // TRIGGER, TRUNCATE and REFERENCES would get around the policies.
  const bool only_rows = relation.kind() != 'S' && rights.AllowsAll(access::kWrite, keyspace) &&
                         (actor.has_database || relation.stored.row_security());
  return only_rows ? held & (privilege::kSelect | privilege::kChanges) : held;
}

}  // namespace

std::unexpected<SqlError> DenyPrivilege(std::string_view word, std::string_view name) {
  return Refuse("42501", fmt::format("permission denied for {} {}", word, name));
}

std::unexpected<SqlError> DenyOwnership(std::string_view word, std::string_view name) {
  return Refuse("42501", fmt::format("must be owner of {} {}", word, name));
}

HeldPrivileges HeldOn(const Actor& actor, const catalog::Security& security, AclKind kind) {
  return actor.owns_all() ? EverythingOf(kind) : HeldBy(actor.roles, security, kind);
}

HeldPrivileges HeldOn(const SessionState& session, const Actor& actor, const Table& relation) {
  const AclKind kind = relation.kind() == 'S' ? AclKind::kSequence : AclKind::kTable;
  if (actor.unrestricted || BelongsToSession(relation)) return EverythingOf(kind);
  if (IsRestrictedSystemTable(relation) && !actor.reads_database &&
      !actor.roles.contains(kReadAllRole)) {
    return {};
  }
  if (relation.oid() < kFirstUserOid) return {.privileges = privilege::kSelect};
  const catalog::Security& security = relation.stored.security();
  // The keyspace does not give the actual owner back a privilege that was revoked from it.
  const bool owner_has_acl =
      security.has_acl() && AclKindOf(relation) == kind && actor.roles.contains(OwnerOf(security));
  if (actor.owns_all() && !owner_has_acl) return EverythingOf(kind);
  HeldPrivileges held = HeldBy(actor.roles, security, kind);
  if (actor.roles.contains(kReadAllRole)) held.privileges |= privilege::kSelect;
  if (actor.roles.contains(kWriteAllRole)) held.privileges |= privilege::kChanges;
  if (!(actor.has_database && owner_has_acl) && RightsOf(session, actor) != nullptr)
    held.privileges |= HeldByKeys(session, actor, relation);
  held.privileges &= AllPrivilegesOf(kind);
  return held;
}

HeldPrivileges HeldOnColumn(const Actor& actor, const Table& relation, int column) {
  if (column >= relation.stored.columns_size() || relation.stored.columns(column).dropped())
    return {};
  return HeldBy(actor.roles, relation.stored.columns(column).acl(),
                OwnerOf(relation.stored.security()));
}

HeldPrivileges HeldOnSchema(const Actor& actor, const catalog::Schema& schema) {
  if (schema.oid() == kTemporary) return EverythingOf(AclKind::kSchema);
  HeldPrivileges held = HeldOn(actor, SecurityOf(schema), AclKind::kSchema);
  if (MayUseSchema(actor, schema)) held.privileges |= privilege::kUsage;
  if (actor.has_database) held.privileges |= privilege::kCreate;
  return held;
}

bool IsOpenWithoutGrant(const catalog::Schema& schema) {
  const Actor anybody{.roles = {kPublicRoleId}};
  return !schema.checks_usage() && !MayUseSchema(anybody, schema, /*strict=*/true);
}

bool MayUseSchema(const Actor& actor, const catalog::Schema& schema, bool strict) {
  if (!strict && !schema.checks_usage()) return true;
  // A user who has lost its role finds the names that PUBLIC does, and is denied the objects.
  if (!strict && actor.roles.empty() && !actor.owns_all())
    return MayUseSchema(Actor{.roles = {kPublicRoleId}}, schema);
  return actor.owns_all() || actor.reads_database || HasDataRole(actor) ||
         (HeldOn(actor, SecurityOf(schema), AclKind::kSchema).privileges & privilege::kUsage) != 0;
}

bool IsTrustedLanguage(std::string_view language) {
  return language == "sql" || language == "plpgsql";
}

HeldPrivileges HeldOnLanguage(const Actor& actor, const Catalog& catalog, std::string_view name) {
  catalog::Security security;
  if (const catalog::Acl* const acl = FindLanguageAcl(catalog, name))
    *security.mutable_acl() = *acl;
  return HeldOn(actor, security, AclKind::kLanguage);
}

HeldPrivileges HeldOnDatabase(const SessionState& session, const Actor& actor,
                              const std::string& database) {
  const access::Rights* const rights = RightsOf(session, actor);
  if (rights == nullptr) return EverythingOf(AclKind::kDatabase);
  const access::Users& users = VisibleUsers(session);
  HeldPrivileges held =
      HeldBy(actor.roles, DatabaseSecurityIn(users, database).security(), AclKind::kDatabase);
  // The front ends decide who connects, by the rules of logins.h.
  held.privileges &= ~privilege::kConnect;
  const std::optional<access::Principal> principal = FindPrincipal(users, actor.id);
  const bool of_public = principal ? IsSqlLogin(users, *principal) : !actor.roles.empty();
  if (rights->AllowsSome(database) || (of_public && AdmitsSqlLogins(users, database)))
    held.privileges |= privilege::kConnect;
  if (HasAllOfDatabase(*rights, database)) held.privileges = AllPrivilegesOf(AclKind::kDatabase);
  return held;
}

SqlStatus CheckDatabasePrivilege(const SessionState& session, Privileges privilege) {
  const ActorPtr actor = CurrentActor(session);
  const std::string& database = session.start.database;
  if (actor->owns_all() || (HeldOnDatabase(session, *actor, database).privileges & privilege) != 0)
    return {};
  if (privilege != privilege::kTemporaryTables) return DenyPrivilege("database", database);
  return Refuse("42501", fmt::format("permission denied to create temporary tables in database "
                                     "\"{}\"",
                                     database));
}

SqlStatus CheckMayCreateIn(const SessionState& session, const Catalog& catalog, Oid schema) {
  if (schema == kTemporary) {
    COT_TRY(CheckNotRestricted(session, "create temporary table"));
    return CheckDatabasePrivilege(session, privilege::kTemporaryTables);
  }
  const ActorPtr actor = CurrentActor(session);
  if (actor->owns_all()) return {};
  const auto found = catalog.schemas().find(schema);
  if (found != catalog.schemas().end() &&
      (HeldOnSchema(*actor, found->second).privileges & privilege::kCreate) != 0) {
    return {};
  }
  return DenyPrivilege("schema", catalog.SchemaName(schema));
}

SqlStatus CheckTypeUsage(const SessionState& session, const Catalog& catalog, Oid type) {
  const std::optional<SecuredEntry> entry = FindSecuredType(catalog, type);
  if (!entry || HeldOn(*CurrentActor(session), entry->security, AclKind::kType).privileges != 0)
    return {};
  return DenyPrivilege("type", entry->name);
}

SqlStatus CheckLanguageUsage(const SessionState& session, std::string_view language) {
  const ActorPtr actor = CurrentActor(session);
  if (actor->owns_all()) return {};
  if (IsTrustedLanguage(language) &&
      HeldOnLanguage(*actor, *session.catalog, language).privileges != 0) {
    return {};
  }
  return DenyPrivilege("language", language);
}

SqlStatus CheckSchemaUsage(const SessionState& session, Oid schema) {
  const catalog::Schema* const found = session.catalog->schemas().Get(schema);
  if (found == nullptr || MayUseSchema(*CurrentActor(session), *found)) return {};
  return DenyPrivilege("schema", found->name());
}

SqlStatus CheckOpenSchemaCall(const SessionState& session, const catalog::Function& function) {
  if (!function.security_definer()) return {};
  const catalog::Schema* const schema = session.catalog->schemas().Get(function.schema());
  const ActorPtr actor = CurrentActor(session);
  if (schema == nullptr || (schema->checks_usage() && !actor->roles.empty()) ||
      MayUseSchema(*actor, *schema, /*strict=*/true)) {
    return {};
  }
  return DenyPrivilege("schema", schema->name());
}

PolicyScope PolicyScopeOf(const Actor& actor, const Table& table) {
  if (!table.stored.row_security() || actor.Has(access::SqlRole::kBypassRowSecurity))
    return PolicyScope::kNone;
  const bool owns = actor.roles.contains(OwnerOf(table.stored.security()));
  return owns && !table.stored.force_row_security() ? PolicyScope::kNone : PolicyScope::kAll;
}

}  // namespace coterie::sql
