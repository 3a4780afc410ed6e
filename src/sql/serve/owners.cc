#include "sql/serve/owners.h"

#include <fmt/format.h>

#include <optional>
#include <string>
#include <utility>

#include "access/rights.h"
#include "sql/serve/roles.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// Error: 42704.
SqlResult<bool> OwnsDatabase(SqlSession& session, const std::string& role,
                             const std::string& database) {
  const SessionState& state = session.state();
  if (role == "postgres") return true;  // the catalog shows it as the owner of everything
  if (!session.role_changes.empty()) {
    if (const std::optional<access::Rights> pending = RightsNamed(PendingUsers(session), role))
      return HasAllOfDatabase(*pending, database);
  }
  COT_ASSIGN(const RightsPtr rights, RightsOf(state, role));
  return rights == nullptr || HasAllOfDatabase(*rights, database);
}

SqlStatus CheckObjectOwner(SqlSession& session, const PgQuery__RoleSpec& owner) {
  const std::string& database = session.state().database.keyspace();
  COT_ASSIGN(const std::string role, RoleNameOf(owner, session.state()));
  COT_ASSIGN(const bool owns, OwnsDatabase(session, role, database));
  if (owns) return {};
  SqlError error{.state = "0A000"};
  error.message = fmt::format(
      "an owner of a single object is not supported: \"{}\" lacks ALL on database \"{}\"", role,
      database);
  error.hint = "GRANT ALL ON DATABASE to the role first, or restore with --no-owner.";
  return std::unexpected(std::move(error));
}

SqlStatus ChangeDatabaseOwner(SqlSession& session, const PgQuery__AlterOwnerStmt& s) {
  SessionState& state = session.state();
  const std::string database(WordOf(s.object));
  COT_ASSIGN(const std::string role, RoleNameOf(*s.newowner, state));
  COT_ASSIGN(const bool owns, OwnsDatabase(session, role, database));
  COT_TRY(CheckMayChange(state));
  const access::Rights* const rights = CurrentRights(state);
  if (rights != nullptr && !rights->administers() && !(owns && HasAllOfDatabase(*rights, database)))
    return Refuse("42501",
                  "permission denied: a new owner of a database needs the admin permission");
  if (state.database.host.access == nullptr) return {};
  const access::Users users = PendingUsers(session);
  for (const auto& [name, user] : users.users) {
    const access::Rights other(users, user);
    if (name == role || other.root() || !HasAllOfDatabase(other, database)) continue;
    state.Notice("WARNING",
                 {.state = "01006",
                  .message = fmt::format("\"{}\" keeps ALL on database \"{}\" until it is revoked",
                                         name, database)});
  }
  if (owns) return {};
  const access::Holder holder{.role = users.Find(role) == nullptr, .name = role};
  session.role_changes.push_back(
      {.what = fmt::format("GRANT ALL ON DATABASE {} TO {}", database, role),
       .make = [holder, grant = DatabaseGrant(database)](access::Users& all) {
         return AddGrant(all, holder, grant);
       }});
  return {};
}

}  // namespace

SqlStatus ApplyOwners(SqlSession* session, const Node* statement) {
  if (statement->node_case == COT_NODE(ALTER_OWNER_STMT)) {
    const PgQuery__AlterOwnerStmt& s = *statement->alter_owner_stmt;
    return s.object_type == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE
               ? ChangeDatabaseOwner(*session, s)
               : CheckObjectOwner(*session, *s.newowner);
  }
  if (statement->node_case == COT_NODE(CREATE_SCHEMA_STMT)) {
    const PgQuery__RoleSpec* const owner = statement->create_schema_stmt->authrole;
    return owner == nullptr ? SqlStatus() : CheckObjectOwner(*session, *owner);
  }
  if (statement->node_case != COT_NODE(ALTER_TABLE_STMT)) return {};
  for (const Node* node : COT_NODES(statement->alter_table_stmt, cmds)) {
    const PgQuery__AlterTableCmd& command = *node->alter_table_cmd;
    if (command.subtype == PG_QUERY__ALTER_TABLE_TYPE__AT_ChangeOwner)
      COT_TRY(CheckObjectOwner(*session, *command.newowner));
  }
  return {};
}

}  // namespace coterie::sql
