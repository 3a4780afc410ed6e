#include "sql/serve/databases.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>

#include "access/rights.h"
#include "node/access/access_control.h"
#include "sql/state/rights.h"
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

/// `keyspace`: on which the user needs the right to administer.
SqlStatus CheckMayAdminister(SqlSession& session, std::string_view tag, std::string_view keyspace) {
  if (session.transaction() != Session::Transaction::kIdle)
    return Refuse("25001", fmt::format("{} cannot run inside a transaction block", tag));
  const SessionState& state = session.state();
  if (!state.database.host.create_database)
    return Refuse("0A000", fmt::format("{} is not supported without a cluster", tag));
  COT_TRY(CheckMayChange(state));
  const access::Rights* const rights = CurrentRights(state);
  if (rights == nullptr || rights->AllowsAll(access::kAdmin, keyspace)) return {};
  return Refuse("42501", fmt::format("permission denied: {} needs the admin permission", tag));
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

/// The owner gets ALL on the database. "postgres" need not be a user.
SqlResult<std::optional<RoleChange>> GrantToOwner(const SessionState& session,
                                                  const std::string& owner, std::string database) {
  const node::AccessControl* const access = session.database.host.access;
  const bool user = access != nullptr && access->users().Find(owner) != nullptr;
  if (!user && (access == nullptr || !access->users().roles.contains(owner))) {
    if (owner.empty() || owner == "postgres" || owner == session.start.user) return std::nullopt;
    return Refuse("42704", fmt::format("role \"{}\" does not exist", owner));
  }
  std::string what = fmt::format("GRANT ALL ON DATABASE {} TO {}", database, owner);
  return RoleChange{.what = std::move(what),
                    .make = [holder = access::Holder{.role = !user, .name = owner},
                             grant = DatabaseGrant(std::move(database))](access::Users& users) {
                      return AddGrant(users, holder, grant);
                    }};
}

}  // namespace

Task<SqlStatus> CreateDatabase(SqlSession* session, const PgQuery__CreatedbStmt* s) {
  const SessionState& state = session->state();
  COT_CO_ASSIGN(std::string owner, ReadDatabaseOptions(COT_NODES(s, options)));
  const access::Rights* const rights = CurrentRights(state);
  if (owner.empty() && rights != nullptr && !rights->root()) owner = state.CurrentUser();
  COT_CO_ASSIGN(std::optional<RoleChange> grant, GrantToOwner(state, owner, s->dbname));
  SqlStatus done = CheckMayAdminister(*session, "CREATE DATABASE", access::kEveryKeyspace);
  if (done) done = co_await state.database.host.create_database(s->dbname);
  AuditDatabase(state, "CREATE DATABASE", s->dbname, done);
  if (done && grant) session->role_changes.push_back(std::move(*grant));
  co_return done;
}

Task<SqlStatus> DropDatabase(SqlSession* session, const PgQuery__DropdbStmt* s) {
  SessionState& state = session->state();
  SqlStatus done = CheckMayAdminister(*session, "DROP DATABASE", s->dbname);
  if (done && state.start.database == s->dbname)
    done = Refuse("55006", "cannot drop the currently open database");
  const bool force = s->n_options > 0;  // the grammar has no other option
  if (done) done = co_await state.database.host.drop_database(s->dbname, force);
  AuditDatabase(state, "DROP DATABASE", s->dbname, done);
  if (done || !s->missing_ok || done.error().state != "3D000") co_return done;
  state.Notice("NOTICE", {.state = "00000", .message = done.error().message + ", skipping"});
  co_return SqlStatus();
}

}  // namespace coterie::sql
