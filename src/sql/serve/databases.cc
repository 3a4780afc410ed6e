#include "sql/serve/databases.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "access/rights.h"
#include "keyspace/reserved_names.h"
#include "node/access/access_control.h"
#include "sql/catalog/collations.h"
#include "sql/define/security/access_changes.h"
#include "sql/define/security/grant_clause.h"
#include "sql/serve/database_keyspaces.h"
#include "sql/serve/database_options.h"
#include "sql/serve/database_revokes.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/state/stored_settings.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A restore of the users leaves these for each database of its backup, which may never follow.
void ForgetDatabaseAccess(const std::string& database, access::Users& users) {
  users.databases.erase(database);
  for (const access::Grant& grant : {ConnectGrant(database), GuestGrant(database)}) {
    for (auto& [name, user] : users.users) std::erase(user.grants, grant);
    for (auto& [name, role] : users.roles) std::erase(role.grants, grant);
  }
}

/// Stores what pg_database shows. `locale`: only of a new database.
RoleChange DatabaseRecordChange(const std::string& database, const DatabaseOptions& options,
                                const std::optional<catalog::Locale>& locale = std::nullopt,
                                bool admits_public = false) {
  return {.what = "", .make = [database, options, locale, admits_public](access::Users& users) {
            if (locale) ForgetDatabaseAccess(database, users);
            catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
            if (locale) {
              record.set_admits_public(admits_public);
              record.set_c_ctype(locale->c_ctype());
              record.set_icu_locale(locale->icu());
            }
            if (options.is_template) record.set_is_template(*options.is_template);
            if (options.allows_connections)
              record.set_refuses_connections(!*options.allows_connections);
            StoreDatabaseRecord(database, record, &users);
            return access::Refusal::kNone;
          }};
}

bool IsTemplateDatabase(const SessionState& session, std::string_view name) {
  return DatabaseSecurityIn(VisibleUsers(session), name).is_template();
}

/// template1 decides what the new databases of all users contain.
SqlStatus CheckMayMarkTemplate(const SessionState& session, std::string_view name) {
  if (name != "template1" || ClusterActor(session)->administers) return {};
  return Refuse("42501", "permission denied to define the default template");
}

/// Returns the template's name; "": the new database is empty.
SqlResult<std::string> ChooseTemplate(const SessionState& session, std::string name) {
  if (name.empty()) name = "template1";
  const bool is_marked = IsTemplateDatabase(session, name);
  // Anyone who may create databases can take these names, so the name alone makes no template.
  if (name == "template0" || (name == "template1" && !is_marked)) return "";
  COT_TRY(CheckDatabaseExists(session, name));
  if (is_marked || CheckOwnsDatabase(session, name)) return name;
  return Refuse("42501", fmt::format("permission denied to copy database \"{}\"", name));
}

SqlError PartialLocaleWarning(const catalog::Locale& locale) {
  return {
      .state = "01000",
      .message = "some types do not follow the locale of the database",
      .detail = fmt::format(
          "citext, ltree, pg_trgm and text search use the letters and letter case of Unicode.{}",
          locale.icu().empty() ? "" : " Strings within jsonb are ordered by their bytes."),
      .hint = "Compare such values as text where the locale matters."};
}

Task<SqlStatus> CreateWithOptions(SessionState* session, std::string name,
                                  DatabaseOptions options) {
  const Database::Host& host = session->database.host;
  if (options.is_template == true) COT_CO_TRY(CheckMayMarkTemplate(*session, name));
  NewDatabase wanted{.name = name, .check_running = [session] { return session->CheckRunning(); }};
  COT_CO_ASSIGN(wanted.source, ChooseTemplate(*session, options.source));
  catalog::Locale inherited;
  if (!wanted.source.empty()) {
    COT_CO_ASSIGN(const CatalogPtr source, co_await host.catalog_of(wanted.source));
    inherited = LocaleOf(*source);
  }
  COT_CO_ASSIGN(const catalog::Locale locale, LocaleOfOptions(options, inherited));
  if (!wanted.source.empty() && !IsSameLocale(locale, inherited))
    co_return Refuse("22023", "the new locale is incompatible with that of the template database");
  wanted.locale = locale;
  const bool warns = wanted.source.empty() && !IsSameLocale(wanted.locale, {});
  COT_CO_TRY(co_await host.create_database(std::move(wanted)));
  if (warns) session->Notice("WARNING", PartialLocaleWarning(locale));
  const bool admits_public = host.has_feature(Feature::kSqlPublicConnect);
  AddRoleChange(*session, DatabaseRecordChange(name, options, locale, admits_public));
  co_return SqlStatus();
}

SqlStatus CheckDatabaseStatement(SqlSession& session, std::string_view tag) {
  if (session.transaction() != Session::Transaction::kIdle)
    return Refuse("25001", fmt::format("{} cannot run inside a transaction block", tag));
  const SessionState& state = session.state();
  if (!state.database.host.create_database)
    return Refuse("0A000", fmt::format("{} is not supported without a cluster", tag));
  return CheckMayChange(state);
}

SqlStatus CheckMayCreateDatabase(const SessionState& session, std::string_view name, RoleId owner) {
  const ActorPtr actor = ClusterActor(session);
  if (actor->administers) return {};
  if (!actor->Has(access::SqlRole::kCreateDatabase) || keyspace::IsReservedName(name))
    return Refuse("42501", "permission denied to create database");
  return CheckMemberOf(session, *actor, owner);
}

SqlStatus CheckMayDropDatabase(const SessionState& session, const std::string& name) {
  const ActorPtr actor = ClusterActor(session);
  const access::Rights* const rights = RightsOf(session, *actor);
  const RoleId owner = OwnerOf(DatabaseSecurityIn(VisibleUsers(session), name).security());
  if (rights == nullptr || rights->AllowsAll(access::kAdmin, name) || actor->roles.contains(owner))
    return {};
  COT_TRY(CheckDatabaseExists(session, name));
  return DenyOwnership("database", name);
}

SqlStatus CheckMayRenameDatabase(const SessionState& session, const std::string& from,
                                 const std::string& to) {
  COT_TRY(CheckDatabaseExists(session, from));
  // The old name is lost as by a DROP, and the new one is taken as by a CREATE.
  if (!CheckMayDropDatabase(session, from) ||
      !CheckMayCreateDatabase(session, to, ClusterActor(session)->id))
    return Refuse("42501", "permission denied to rename database");
  if (from == session.start.database) return Refuse("0A000", "current database cannot be renamed");
  for (const std::string& name : {from, to}) {
    if (name.starts_with("coterie-") || name == "sagas" || name == "live-views")
      return Refuse("42939", fmt::format("database name \"{}\" is reserved", name));
  }
  return CheckMayMarkTemplate(session, to);
}

/// So that a statement sees the databases, owners and options that another node has just stored.
Task<SqlStatus> BeginDatabaseStatement(SqlSession* session, std::string_view tag) {
  COT_CO_TRY(CheckDatabaseStatement(*session, tag));
  const Status current = co_await session->state().database.host.refresh_databases();
  if (!current) co_return RefuseForControl("look up", current.error());
  co_return SqlStatus();
}

bool ListsConnect(const catalog::Acl& acl, RoleId role) {
  return (HeldBy({role}, acl, kBootstrapRole).privileges & privilege::kConnect) != 0;
}

/// CONNECT is also a grant on a key, which the front ends know. REVOKE ALL also removes read,write
/// on the keyspace, which pg_database shows as ALL.
SqlStatus GrantOnDatabase(SessionState& session, const GrantClause& clause,
                          const std::string& name) {
  const ActorPtr actor = ClusterActor(session);
  const Privileges privileges = clause.On(AclKind::kDatabase);
  COT_TRY(CheckDatabaseExists(session, name));
  const catalog::Security before =
      Explicit(DatabaseSecurityIn(VisibleUsers(session), name).security(), AclKind::kDatabase);
  const bool as_owner = actor->administers || actor->roles.contains(before.owner());
  const bool takes = !clause.is_grant && !clause.grant_option;
  if (takes && clause.all && as_owner &&
      (actor->administers || HasAllOfDatabase(*RightsOf(session, *actor), name))) {
    for (const RoleId grantee : clause.grantees)
      EditGrantOnKeys(session, grantee, DatabaseGrant(name), /*is_grant=*/false);
  }
  catalog::Acl after = before.acl();
  COT_TRY(ApplyGrantClause(
      session, *actor, as_owner, clause, privileges,
      {.kind = AclKind::kDatabase, .owner = before.owner(), .word = "database", .name = name},
      &after));
  ChangeDatabaseAcl(session, name, before.acl(), after);
  const Privileges options = HeldBy(actor->roles, before.acl(), before.owner()).grantable;
  if ((privileges & (as_owner ? privileges : options) & privilege::kConnect) == 0) return {};
  RoleSet concerned(clause.grantees.begin(), clause.grantees.end());
  if (takes && as_owner) CloseDatabaseToGuests(session, name, concerned);
  if (!as_owner && !clause.is_grant) concerned.clear();
  for (const catalog::AclItem& item : before.acl().items()) {
    if (!clause.is_grant && ListsConnect(before.acl(), item.grantee()))
      concerned.insert(item.grantee());
  }
  for (const RoleId role : concerned) {
    if (ListsConnect(after, role) == clause.is_grant)
      EditGrantOnKeys(session, role, ConnectGrant(name), clause.is_grant);
  }
  return {};
}

void AuditDatabase(const SessionState& session, std::string_view tag, std::string_view name,
                   const SqlStatus& done) {
  if (session.database.host.access == nullptr) return;
  session.database.host.access->audit().Note(
      {.door = "postgres",
       .client = session.start.client_address,
       .user = session.start.user,
       .action = tag,
       .object = name,
       .outcome = done ? std::string_view("ok") : done.error().message,
       .refused = !done && done.error().state == "42501"});
}

}  // namespace

SqlStatus CheckDatabaseExists(const SessionState& session, const std::string& name) {
  if (name == session.start.database ||
      std::ranges::count(session.database.host.databases(), name) > 0)
    return {};
  return Refuse("3D000", fmt::format("database \"{}\" does not exist", name));
}

SqlStatus CheckOwnsDatabase(const SessionState& session, const std::string& name) {
  const ActorPtr actor = ClusterActor(session);
  if (actor->administers) return {};
  const RoleId owner = OwnerOf(DatabaseSecurityIn(VisibleUsers(session), name).security());
  const access::Rights* const rights = RightsOf(session, *actor);
  if (actor->roles.contains(owner) || rights == nullptr || HasAllOfDatabase(*rights, name))
    return {};
  return DenyOwnership("database", name);
}

Task<SqlStatus> CreateDatabase(SqlSession* session, const PgQuery__CreatedbStmt* s) {
  SessionState& state = session->state();
  COT_CO_ASSIGN(const DatabaseOptions options,
                ReadDatabaseOptions(COT_NODES(s, options), /*creates=*/true));
  const ActorPtr actor = CurrentActor(state);
  RoleId owner = actor->unrestricted ? kBootstrapRole : actor->id;
  if (!options.owner.empty()) {
    COT_CO_ASSIGN(owner, RoleIdOf(state, options.owner));
  }
  SqlStatus done = co_await BeginDatabaseStatement(session, "CREATE DATABASE");
  if (done) done = CheckMayCreateDatabase(state, s->dbname, owner);
  if (done) done = co_await CreateWithOptions(&state, s->dbname, options);
  AuditDatabase(state, "CREATE DATABASE", s->dbname, done);
  if (done && owner != kPublicRoleId) SetDatabaseOwner(state, s->dbname, owner);
  co_return done;
}

Task<SqlStatus> DropDatabase(SqlSession* session, const PgQuery__DropdbStmt* s) {
  SessionState& state = session->state();
  SqlStatus done = co_await BeginDatabaseStatement(session, "DROP DATABASE");
  if (done) done = CheckMayDropDatabase(state, s->dbname);
  if (done && IsTemplateDatabase(state, s->dbname))
    done = Refuse("42809", "cannot drop a template database");
  if (done && state.start.database == s->dbname)
    done = Refuse("55006", "cannot drop the currently open database");
  const bool force = s->n_options > 0;  // the grammar has no other option
  if (done) done = co_await state.database.host.drop_database(s->dbname, force);
  AuditDatabase(state, "DROP DATABASE", s->dbname, done);
  if (done || !s->missing_ok || done.error().state != "3D000") co_return done;
  state.Notice("NOTICE", {.state = "00000", .message = done.error().message + ", skipping"});
  co_return SqlStatus();
}

bool RenamesDatabase(const Node& statement) {
  return statement.node_case == COT_NODE(RENAME_STMT) &&
         statement.rename_stmt->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE;
}

Task<SqlStatus> RenameDatabase(SqlSession* session, const PgQuery__RenameStmt* s) {
  const SessionState& state = session->state();
  SqlStatus done = co_await BeginDatabaseStatement(session, "ALTER DATABASE ... RENAME");
  if (done) done = CheckMayRenameDatabase(state, s->subname, s->newname);
  if (done) done = co_await state.database.host.rename_database(s->subname, s->newname);
  AuditDatabase(state, fmt::format("ALTER DATABASE RENAME TO {}", s->newname), s->subname, done);
  co_return done;
}

SqlStatus AlterDatabase(SessionState& session, const PgQuery__AlterDatabaseStmt& s) {
  COT_ASSIGN(const DatabaseOptions options,
             ReadDatabaseOptions(COT_NODES(&s, options), /*creates=*/false));
  COT_TRY(CheckDatabaseExists(session, s.dbname));
  COT_TRY(CheckOwnsDatabase(session, s.dbname));
  if (options.allows_connections == false && session.start.database == s.dbname)
    return Refuse("22023", "cannot disallow connections for current database");
  if (options.is_template == true) COT_TRY(CheckMayMarkTemplate(session, s.dbname));
  COT_TRY(CheckMayChange(session));
  AddRoleChange(session, DatabaseRecordChange(s.dbname, options));
  return {};
}

SqlStatus ChangeDatabaseOwner(SessionState& session, const PgQuery__AlterOwnerStmt& s) {
  const std::string name(WordOf(s.object));
  COT_TRY(CheckDatabaseExists(session, name));
  COT_ASSIGN(const RoleId to, RoleIdOf(session, *s.newowner));
  COT_TRY(CheckMayChange(session));
  const ActorPtr actor = ClusterActor(session);
  const RoleId from = OwnerOf(DatabaseSecurityIn(VisibleUsers(session), name).security());
  const bool may_give = actor->roles.contains(from) &&
                        actor->Has(access::SqlRole::kCreateDatabase) &&
                        IsMemberOf(session, *actor, to);
  if (from == to) return {};
  if (!actor->administers && !may_give) return DenyOwnership("database", name);
  SetDatabaseOwner(session, name, to);
  return {};
}

SqlStatus GrantOnDatabases(SessionState& session, const PgQuery__GrantStmt& s) {
  COT_ASSIGN(const GrantClause clause,
             ReadGrantClause(s, session, AllPrivilegesOf(AclKind::kDatabase), "database"));
  for (const Node* node : COT_NODES(&s, objects))
    COT_TRY(GrantOnDatabase(session, clause, std::string(WordOf(node))));
  return clause.is_grant || clause.grant_option ? SqlStatus()
                                                : CheckRevokedOnDatabases(s, clause, session);
}

}  // namespace coterie::sql
