#include "sql/serve/roles.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "model/files/denied_roles.h"
#include "model/files/rows.h"
#include "node/access/access_control.h"
#include "sql/define/security/access_changes.h"
#include "sql/serve/databases.h"
#include "sql/serve/role_statements.h"
#include "sql/serve/setting_statements.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using access::Refusal;
using runtime::Task;

namespace {

constexpr Duration kRoleChangeTimeout = 10s;

SqlError ErrorOfRefusal(Refusal refusal) {
  SqlError error{.state = "0A000", .message = std::string(TextOf(refusal))};
  if (refusal == Refusal::kUserExists || refusal == Refusal::kRoleExists) error.state = "42710";
  if (refusal == Refusal::kNoUser || refusal == Refusal::kNoRole) error.state = "42704";
  if (refusal == Refusal::kTooMuch) error.state = "54000";
  return error;
}

/// Without the value, since applications keep secrets in settings.
std::string AuditedSetting(std::string_view kind, std::string_view name,
                           const PgQuery__VariableSetStmt& s) {
  if (*s.name == '\0') return fmt::format("ALTER {} {} RESET ALL", kind, name);
  const bool resets = s.kind == PG_QUERY__VARIABLE_SET_KIND__VAR_RESET;
  return fmt::format("ALTER {} {} {} {}", kind, name, resets ? "RESET" : "SET", s.name);
}

/// Returns the tag. `audited`: what the audit log gets in place of a text with a password.
SqlResult<std::string> RunRoleStatement(SessionState& session, const Node& node,
                                        std::string* audited) {
  switch (node.node_case) {
    case COT_NODE(CREATE_ROLE_STMT):
      COT_TRY(CreateRole(session, *node.create_role_stmt));
      *audited = fmt::format("CREATE ROLE {}", node.create_role_stmt->role);
      return "CREATE ROLE";
    case COT_NODE(ALTER_ROLE_STMT):
      COT_TRY(AlterRole(session, *node.alter_role_stmt));
      *audited = fmt::format("ALTER ROLE {}", node.alter_role_stmt->role->rolename);
      return "ALTER ROLE";
    case COT_NODE(RENAME_STMT):
      COT_TRY(RenameRole(session, *node.rename_stmt));
      return "ALTER ROLE";
    case COT_NODE(GRANT_ROLE_STMT):
      COT_TRY(GrantRoles(session, *node.grant_role_stmt));
      return node.grant_role_stmt->is_grant ? "GRANT ROLE" : "REVOKE ROLE";
    case COT_NODE(ALTER_OWNER_STMT):
      COT_TRY(ChangeDatabaseOwner(session, *node.alter_owner_stmt));
      audited->clear();  // the change has an entry of its own
      return "ALTER DATABASE";
    case COT_NODE(ALTER_ROLE_SET_STMT):
      COT_TRY(AlterRoleSetting(session, *node.alter_role_set_stmt));
      *audited = AuditedSetting("ROLE",
                                node.alter_role_set_stmt->role == nullptr
                                    ? "ALL"
                                    : node.alter_role_set_stmt->role->rolename,
                                *node.alter_role_set_stmt->setstmt);
      return "ALTER ROLE";
    case COT_NODE(ALTER_DATABASE_STMT):
      COT_TRY(AlterDatabase(session, *node.alter_database_stmt));
      return "ALTER DATABASE";
    case COT_NODE(ALTER_DATABASE_SET_STMT):
      COT_TRY(AlterDatabaseSetting(session, *node.alter_database_set_stmt));
      *audited = AuditedSetting("DATABASE", node.alter_database_set_stmt->dbname,
                                *node.alter_database_set_stmt->setstmt);
      return "ALTER DATABASE";
    case COT_NODE(COMMENT_STMT):
      COT_TRY(CommentOnSharedObject(session, *node.comment_stmt));
      return "COMMENT";
    default:
      COT_TRY(GrantOnDatabases(session, *node.grant_stmt));
      return node.grant_stmt->is_grant ? "GRANT" : "REVOKE";
  }
}

/// Adds the missing IDs to the bucket policies that have the principal `name`.
Task<Status> BindPoliciesNaming(node::RangeTransaction* rows, const Database::Host* host,
                                std::string name) {
  constexpr std::uint32_t kPageRows = 64;
  const auto has_name = [&name](const files::PolicyStatement& statement) {
    return std::ranges::find(statement.users(), name) != statement.users().end();
  };
  const std::string all = files::RowKey(files::Table::kBuckets);
  txn::ScanPart part{all, PrefixEnd(all), kPageRows};
  while (!part.begin.empty() && part.begin < part.end) {
    COT_CO_ASSIGN(txn::ScanPage page, co_await rows->ScanSome(part));
    for (const txn::Item& row : page.items) {
      COT_CO_ASSIGN(auto bucket, files::ParseRow<files::Bucket>(row.value()));
      if (std::ranges::none_of(bucket.policy(), has_name)) continue;
      const bool denies = files::AddDeniedRoleIds(bucket, host->access->users());
      const bool allows = files::BindOldAllows(bucket, host->access->users());
      if (denies || allows) COT_CO_TRY(rows->Put(row.key(), bucket.SerializeAsString()));
    }
    part.begin = std::move(page.next);
  }
  co_return Ok();
}

/// A Deny lacks a role's ID if it is older than the role, or than version 12, and an old Allow
/// until it is migrated. The IDs come from the committed roles, so a rollback has nothing to undo.
Task<SqlStatus> PreparePoliciesForRename(SessionState* session, std::string old_name) {
  Database& database = session->database;
  const auto bind = [&](node::RangeTransaction& rows) {
    return BindPoliciesNaming(&rows, &database.host, old_name);
  };
  const auto bound = co_await database.ranges().Run(keyspace::kFilesKeyspace, bind,
                                                    database.world().Now() + kRoleChangeTimeout);
  if (bound || bound.error().code == ErrorCode::kNoKeyspace) co_return SqlStatus();
  SqlError error{.state = "55000", .message = "could not update bucket policies for the role"};
  error.detail = Describe(bound.error());
  co_return std::unexpected(std::move(error));
}

}  // namespace

bool IsRoleStatement(const Node& statement) {
  switch (statement.node_case) {
    case COT_NODE(CREATE_ROLE_STMT):
    case COT_NODE(ALTER_ROLE_STMT):
    case COT_NODE(DROP_ROLE_STMT):
    case COT_NODE(GRANT_ROLE_STMT):
    case COT_NODE(ALTER_ROLE_SET_STMT):
    case COT_NODE(ALTER_DATABASE_STMT):
    case COT_NODE(ALTER_DATABASE_SET_STMT):
      return true;
    case COT_NODE(COMMENT_STMT):
      return statement.comment_stmt->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_ROLE ||
             statement.comment_stmt->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE;
    case COT_NODE(RENAME_STMT):
      return statement.rename_stmt->rename_type == PG_QUERY__OBJECT_TYPE__OBJECT_ROLE;
    case COT_NODE(ALTER_OWNER_STMT):
      return statement.alter_owner_stmt->object_type == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE;
    case COT_NODE(GRANT_STMT):
      return statement.grant_stmt->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE;
    default:
      return false;
  }
}

SqlStatus TryRoleChange(SessionState& session, decltype(RoleChange::make) make) {
  access::Users would_be = VisibleUsers(session);
  if (const Refusal refusal = make(would_be); refusal != Refusal::kNone)
    return std::unexpected(ErrorOfRefusal(refusal));
  AddRoleChange(session, {.what = "", .make = std::move(make)});
  return {};
}

Task<SqlResult<std::string>> ChangeRoles(SqlSession* session, StatementPtr statement) {
  SessionState& state = session->state();
  const Node& node = *statement->node();
  if (state.database.host.access == nullptr && node.node_case != COT_NODE(ALTER_OWNER_STMT))
    co_return Refuse("0A000", "without the other nodes, users are not supported");
  COT_CO_TRY(co_await session->Enter());
  std::string audited = statement->text;
  std::string tag = "DROP ROLE";
  if (node.node_case == COT_NODE(DROP_ROLE_STMT)) {
    COT_CO_TRY(co_await DropRoles(&state, node.drop_role_stmt));
  } else {
    COT_CO_ASSIGN(tag, RunRoleStatement(state, node, &audited));
    if (node.node_case == COT_NODE(RENAME_STMT))
      COT_CO_TRY(co_await PreparePoliciesForRename(&state, node.rename_stmt->subname));
  }
  AuditAtCommit(state, audited, tag);
  co_return tag;
}

Task<SqlStatus> MakeRoleChanges(const SessionState* session, std::vector<RoleChange> changes) {
  const auto all = [changes](access::Users& users) {
    for (const RoleChange& change : changes) {
      const Refusal refusal = change.make ? change.make(users) : Refusal::kNone;
      if (refusal != Refusal::kNone) return refusal;
    }
    return Refusal::kNone;
  };
  node::AccessControl& access = *session->database.host.access;
  SqlStatus done;
  if (std::ranges::any_of(changes, [](const RoleChange& one) { return one.make != nullptr; })) {
    const node::Author author{"postgres", session->start.client_address, session->start.user};
    const auto changed =
        co_await access.Change(all, session->database.world().Now() + kRoleChangeTimeout, author);
    if (!changed) {
      done = std::unexpected(ErrorOf(changed.error()));
    } else if (*changed != Refusal::kNone) {
      done = std::unexpected(ErrorOfRefusal(*changed));
    }
  }
  for (const RoleChange& change : changes) {
    if (change.what.empty()) continue;
    access.audit().Note({.door = "postgres",
                         .client = session->start.client_address,
                         .user = session->start.user,
                         .action = change.what,
                         .object = "",
                         .outcome = done ? std::string_view("ok") : done.error().message});
  }
  co_return done;
}

}  // namespace coterie::sql
