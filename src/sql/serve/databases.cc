#include "sql/serve/databases.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "access/rights.h"
#include "node/access/access_control.h"
#include "sql/define/security/access_changes.h"
#include "sql/define/security/grant_clause.h"
#include "sql/serve/grant_checks.h"
#include "sql/state/key_grants.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/state/stored_settings.h"
#include "sql/types/texts.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The values that describe every database here, in lower case and between commas.
constexpr std::pair<std::string_view, std::string_view> kDatabaseOptions[] = {
    {"template", ",template0,template1,"},
    {"encoding", ",utf8,utf-8,unicode,6,"},
    {"locale", ",c,posix,c.utf-8,c.utf8,"},
    {"lc_collate", ",c,posix,c.utf-8,c.utf8,"},
    {"lc_ctype", ",c,posix,c.utf-8,c.utf8,en_us.utf-8,en_us.utf8,"},
    {"locale_provider", ",libc,"},
    {"tablespace", ",pg_default,"},
    {"strategy", ",wal_log,file_copy,"},
    {"connection_limit", ",-1,"},
    {"allow_connections", ",true,on,1,"},
    {"is_template", ",false,off,0,"},
};

/// Returns the owner; "": none is named.
SqlResult<std::string> ReadDatabaseOptions(Nodes options) {
  std::string owner;
  for (const Node* node : options) {
    const std::string_view name = node->def_elem->defname;
    const Node* const argument = node->def_elem->arg;
    if (name == "owner") {
      owner = WordOf(argument);
      continue;
    }
    const auto* const known = std::ranges::find_if(
        kDatabaseOptions, [name](const auto& option) { return option.first == name; });
    if (known == std::end(kDatabaseOptions))
      return Refuse("0A000", fmt::format("CREATE DATABASE option \"{}\" is not supported", name));
    if (argument == nullptr) continue;  // DEFAULT
    const std::string value = argument->node_case == COT_NODE(INTEGER)
                                  ? std::to_string(argument->integer->ival)
                                  : std::string(WordOf(argument));
    if (value.contains(',') || !known->second.contains("," + ToLower(value) + ",")) {
      return Refuse("0A000",
                    fmt::format("CREATE DATABASE with {} \"{}\" is not supported", name, value));
    }
  }
  return owner;
}

/// Requires: ReadDatabaseOptions accepts them.
bool AsksForCtypeC(Nodes options) {
  std::string ctype;
  for (const Node* node : options) {
    const std::string_view name = node->def_elem->defname;
    if (node->def_elem->arg != nullptr &&
        (name == "lc_ctype" || (name == "locale" && ctype.empty())))
      ctype = ToLower(WordOf(node->def_elem->arg));
  }
  return ctype == "c" || ctype == "posix";
}

/// Programs check that a database has the locale that they asked for.
RoleChange CtypeChange(const std::string& database) {
  return {.what = "", .make = [database](access::Users& users) {
            catalog::DatabaseSecurity record = DatabaseSecurityIn(users, database);
            record.set_c_ctype(true);
            StoreDatabaseRecord(database, record, &users);
            return access::Refusal::kNone;
          }};
}

SqlStatus CheckDatabaseStatement(SqlSession& session, std::string_view tag) {
  if (session.transaction() != Session::Transaction::kIdle)
    return Refuse("25001", fmt::format("{} cannot run inside a transaction block", tag));
  const SessionState& state = session.state();
  if (!state.database.host.create_database)
    return Refuse("0A000", fmt::format("{} is not supported without a cluster", tag));
  return CheckMayChange(state);
}

/// The keyspaces of other protocols are created when they are first used, and their creator would
/// own what those protocols store.
bool IsReservedKeyspace(std::string_view name) {
  return name == "main" || name == "streams" || name == "eventstore" || name.starts_with("redis") ||
         name.starts_with("coterie");
}

SqlStatus CheckMayCreateDatabase(const SessionState& session, std::string_view name, RoleId owner) {
  const ActorPtr actor = ClusterActor(session);
  if (actor->administers) return {};
  if (!actor->Has(access::SqlRole::kCreateDatabase) || IsReservedKeyspace(name))
    return Refuse("42501", "permission denied to create database");
  return CheckMemberOf(session, *actor, owner);
}

SqlStatus CheckMayDropDatabase(const SessionState& session, const std::string& name) {
  const ActorPtr actor = ClusterActor(session);
  const access::Rights* const rights = RightsOf(session, *actor);
  const RoleId owner = OwnerOf(DatabaseSecurityIn(VisibleUsers(session), name).security());
  if (rights == nullptr || rights->AllowsAll(access::kAdmin, name) ||
      (actor->roles.contains(owner) && actor->Has(access::SqlRole::kCreateDatabase))) {
    return {};
  }
  return Refuse(
      "42501",
      "permission denied: DROP DATABASE needs the admin permission, or an owner with CREATEDB");
}

bool ListsConnect(const catalog::Acl& acl, RoleId role) {
  return (HeldBy({role}, acl, kBootstrapRole).privileges & privilege::kConnect) != 0;
}

/// CONNECT and a legacy ALL are grants on keys, which the front ends and other protocols know too.
SqlStatus GrantOnDatabase(SessionState& session, const GrantClause& clause,
                          const std::string& name) {
  const ActorPtr actor = ClusterActor(session);
  const bool legacy = UsesLegacyGrants(session);
  const Privileges privileges = clause.On(AclKind::kDatabase);
  // A grant on keys may precede its keyspace.
  if (!actor->administers || !legacy || (privileges & privilege::kConnect) == 0)
    COT_TRY(CheckDatabaseExists(session, name));
  const catalog::Security before =
      Explicit(DatabaseSecurityIn(VisibleUsers(session), name).security(), AclKind::kDatabase);
  const bool as_owner = actor->administers || actor->roles.contains(before.owner());
  const bool whole = clause.all && as_owner && (legacy || !clause.is_grant) &&
                     (actor->administers || HasAllOfDatabase(*RightsOf(session, *actor), name));
  const bool takes = !clause.is_grant && !clause.grant_option;
  GrantClause listed = clause;
  for (const RoleId grantee : clause.grantees) {
    if (!whole || (clause.is_grant ? grantee == kPublicRoleId : !takes)) continue;
    EditGrantOnKeys(session, grantee, DatabaseGrant(name), clause.is_grant);
    if (clause.is_grant && !clause.grant_option) std::erase(listed.grantees, grantee);
  }
  catalog::Acl after = before.acl();
  COT_TRY(ApplyGrantClause(
      session, *actor, as_owner, listed, privileges,
      {.kind = AclKind::kDatabase, .owner = before.owner(), .word = "database", .name = name},
      &after));
  ChangeDatabaseAcl(session, name, before.acl(), after);
  const Privileges options = HeldBy(actor->roles, before.acl(), before.owner()).grantable;
  if ((privileges & (as_owner ? privileges : options) & privilege::kConnect) == 0) return {};
  RoleSet concerned(listed.grantees.begin(), listed.grantees.end());
  if (takes && as_owner && !legacy) CloseDatabaseToGuests(session, name, concerned);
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

/// Its tables may have policies that were meant for the grantee.
void WarnOfRowSecurity(SessionState& session, const std::string& name) {
  if (name != session.start.database || !UsesLegacyGrants(session)) return;
  for (const auto& [oid, table] : session.catalog->tables()) {
    if (!table->stored.row_security() || table->stored.force_row_security()) continue;
    SqlError warning{.state = "01000"};
    warning.message = fmt::format(
        "ALL on a database exempts a role from row-level security, such as that of \"{}\"",
        table->name());
    warning.hint = "Grant CONNECT, CREATE and TEMPORARY instead.";
    return session.Notice("WARNING", std::move(warning));
  }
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

Task<SqlStatus> CreateDatabase(SqlSession* session, const PgQuery__CreatedbStmt* s) {
  SessionState& state = session->state();
  COT_CO_ASSIGN(const std::string named, ReadDatabaseOptions(COT_NODES(s, options)));
  const ActorPtr actor = CurrentActor(state);
  RoleId owner = actor->unrestricted ? kBootstrapRole : actor->id;
  if (!named.empty()) {
    COT_CO_ASSIGN(owner, RoleIdOf(state, named));
  }
  SqlStatus done = CheckDatabaseStatement(*session, "CREATE DATABASE");
  if (done) done = CheckMayCreateDatabase(state, s->dbname, owner);
  if (done) done = co_await state.database.host.create_database(s->dbname);
  AuditDatabase(state, "CREATE DATABASE", s->dbname, done);
  if (done && owner != kPublicRoleId)
    AddRoleChange(state, DatabaseOwnerChange(state, s->dbname, owner));
  if (done && HasOwnership(state) && AsksForCtypeC(COT_NODES(s, options)))
    AddRoleChange(state, CtypeChange(s->dbname));
  co_return done;
}

Task<SqlStatus> DropDatabase(SqlSession* session, const PgQuery__DropdbStmt* s) {
  SessionState& state = session->state();
  SqlStatus done = CheckDatabaseStatement(*session, "DROP DATABASE");
  if (done) done = CheckMayDropDatabase(state, s->dbname);
  if (done && state.start.database == s->dbname)
    done = Refuse("55006", "cannot drop the currently open database");
  const bool force = s->n_options > 0;  // the grammar has no other option
  if (done) done = co_await state.database.host.drop_database(s->dbname, force);
  AuditDatabase(state, "DROP DATABASE", s->dbname, done);
  if (done || !s->missing_ok || done.error().state != "3D000") co_return done;
  state.Notice("NOTICE", {.state = "00000", .message = done.error().message + ", skipping"});
  co_return SqlStatus();
}

SqlStatus ChangeDatabaseOwner(SessionState& session, const PgQuery__AlterOwnerStmt& s) {
  const std::string name(WordOf(s.object));
  COT_TRY(CheckDatabaseExists(session, name));
  COT_ASSIGN(const RoleId to, RoleIdOf(session, *s.newowner));
  COT_TRY(CheckMayChange(session));
  const ActorPtr actor = ClusterActor(session);
  const access::Users& users = VisibleUsers(session);
  const RoleId from = OwnerOf(DatabaseSecurityIn(users, name).security());
  const bool may_give = actor->roles.contains(from) &&
                        actor->Has(access::SqlRole::kCreateDatabase) &&
                        IsMemberOf(session, *actor, to);
  if (!actor->administers && !may_give) {
    // Between roles that have ALL on it, earlier releases accepted this and recorded nothing.
    const access::Rights* const theirs = RightsOf(session, *ActorOf(session, to));
    const bool has_all = HasAllOfDatabase(*RightsOf(session, *actor), name) &&
                         (theirs == nullptr || HasAllOfDatabase(*theirs, name));
    if (!has_all) return DenyOwnership("database", name);
    if (from != to) {
      session.Notice("WARNING", {.state = "01007",
                                 .message = fmt::format("the owner of database \"{}\" stays, since "
                                                        "changing it needs the admin permission",
                                                        name)});
    }
    return {};
  }
  for (const auto& [other, user] : users.users) {
    const access::Rights rights(users, user);
    if (other == RoleNameOf(session, to) || rights.root() || !HasAllOfDatabase(rights, name))
      continue;
    session.Notice("WARNING",
                   {.state = "01006",
                    .message = fmt::format(
                        "\"{}\" keeps ALL on database \"{}\" until it is revoked", other, name)});
  }
  AddRoleChange(session, DatabaseOwnerChange(session, name, to));
  return {};
}

SqlStatus GrantOnDatabases(SessionState& session, const PgQuery__GrantStmt& s) {
  COT_ASSIGN(const GrantClause clause,
             ReadGrantClause(s, session, AllPrivilegesOf(AclKind::kDatabase), "database"));
  const bool to_roles =
      std::ranges::any_of(clause.grantees, [](RoleId role) { return role >= kFirstUserOid; });
  for (const Node* node : COT_NODES(&s, objects)) {
    const std::string name(WordOf(node));
    COT_TRY(GrantOnDatabase(session, clause, name));
    if (clause.is_grant && clause.all && to_roles) WarnOfRowSecurity(session, name);
  }
  return clause.is_grant || clause.grant_option ? SqlStatus() : WarnOfKeptPrivileges(s, session);
}

}  // namespace coterie::sql
