#include "cql/roles.h"

#include <algorithm>
#include <utility>

#include "access/change.h"
#include "security/scram.h"

namespace coterie::cql {
namespace {

using access::Refusal;
using access::Users;
using ast::Access;
using runtime::Task;
using Action = Access::Action;

std::string Flag(bool value) { return std::string(1, value ? '\1' : '\0'); }

access::Range AllTableKeys() { return {.begin = std::string(kAllTables), .end = ""}; }

CqlResult<access::Grant> GrantOf(const Call& call, const Access& statement) {
  access::Grant grant{.keyspace = std::string(kEveryCqlKeyspace), .keys = access::AllKeys()};
  for (const std::string& permission : statement.permissions) {
    if (permission != "all" && permission != "select" && permission != "modify") {
      return Invalid(
          "Coterie does not support the permission {} by itself; use SELECT, MODIFY or ALL",
          permission);
    }
    grant.access |= permission == "all"      ? access::kEverything
                    : permission == "select" ? access::kRead
                                             : access::kWrite;
  }
  if (!statement.resource) return grant;
  grant.keyspace = StoredName(call.KeyspaceOf(*statement.resource));
  if (!statement.resource->name.empty()) grant.keys = access::OneKey(statement.resource->name);
  // SELECT and MODIFY allow the same on a keyspace as on all its tables.
  if (statement.action == Action::kGrant && statement.all_tables &&
      (grant.access & access::kAdmin) != 0)
    grant.keys = AllTableKeys();
  return grant;
}

CqlStatus CheckResource(const Call& call, const Access& statement) {
  if (!statement.resource) return {};
  COT_ASSIGN(const KeyspacePtr keyspace,
             call.engine.catalog()->Get(call.KeyspaceOf(*statement.resource)));
  const std::string& table = statement.resource->name;
  if (keyspace->is_system)
    return Invalid("Every user can read the system keyspaces, and none can change them");
  if (!table.empty() && !keyspace->HasTableOrView(table))
    return Unknown("table {} does not exist", table);
  return {};
}

std::string ResourceText(const access::Grant& grant) {
  if (CoversAllKeyspaces(grant.keyspace)) return "<all keyspaces>";
  const std::string keyspace = KeyspaceName(grant.keyspace);
  if (grant.keys == AllTableKeys()) return fmt::format("<all tables in {}>", keyspace);
  return grant.keys == access::AllKeys() ? fmt::format("<keyspace {}>", keyspace)
                                         : fmt::format("<table {}.{}>", keyspace, grant.keys.begin);
}

/// Cassandra's response to a REVOKE of what was not granted.
Response NothingRevoked(const Access& statement, const access::Grant& grant) {
  const std::string_view permissions = grant.access == access::kRead    ? "SELECT"
                                       : grant.access == access::kWrite ? "MODIFY"
                                                                        : "these permissions";
  Response response;
  response.warnings.push_back(fmt::format("Role '{}' was not granted {} on {}", statement.role,
                                          permissions, ResourceText(grant)));
  return response;
}

/// Coterie's roles have only users as members, and a user is no role.
bool NestsRoles(const Users& users, const Access& statement, Refusal refusal) {
  return statement.action == Action::kGrantRole &&
         ((refusal == Refusal::kNoUser && users.roles.contains(statement.role)) ||
          (refusal == Refusal::kNoRole && users.Find(statement.granted) != nullptr));
}

Refusal SetSuperuser(Users& users, const std::string& user, bool superuser) {
  if (users.Find(user)->roles.contains(access::kRoot) == superuser) return Refusal::kNone;
  return superuser ? access::GrantRole(users, user, access::kRoot)
                   : access::RevokeRole(users, user, access::kRoot);
}

Refusal EditRole(Users& users, const Access& statement,
                 const std::optional<access::Password>& password) {
  const std::string& name = statement.role;
  const bool is_user = users.Find(name) != nullptr;
  const bool creates = statement.action == Action::kCreateRole;
  if (creates == (is_user || users.roles.contains(name))) {
    return statement.conditional ? Refusal::kNone
           : creates             ? Refusal::kRoleExists
                                 : Refusal::kNoRole;
  }
  if (statement.action == Action::kDropRole)
    return is_user ? access::RemoveUser(users, name) : access::RemoveRole(users, name);
  const bool logs_in =
      password || statement.login.value_or(false) || statement.superuser.value_or(false);
  if (!is_user && !(creates && logs_in))
    return creates ? access::AddRole(users, name) : logs_in ? Refusal::kNoUser : Refusal::kNone;
  const Refusal refusal = creates
                              ? access::AddUser(users, name, password.value_or(access::Password()))
                          : password ? access::SetPassword(users, name, *password)
                                     : Refusal::kNone;
  if (refusal != Refusal::kNone) return refusal;
  if (creates || statement.login)
    users.users.find(name)->second.disabled = !statement.login.value_or(false);
  return statement.superuser ? SetSuperuser(users, name, *statement.superuser) : Refusal::kNone;
}

/// A REVOKE on ALL KEYSPACES also covers a grant on every keyspace of the cluster, which LIST
/// shows as the same. Sets `*beyond_cql` if it changes such a grant. One on a
/// keyspace or on all its tables covers both.
Refusal RevokeCqlGrant(Users& users, const access::Holder& holder, access::Grant grant,
                       bool* beyond_cql) {
  const Refusal refusal = access::RemoveGrant(users, holder, grant);
  if (grant.keys != access::AllKeys()) return refusal;
  if (grant.keyspace != kEveryCqlKeyspace) {
    grant.keys = AllTableKeys();
    return access::RemoveGrant(users, holder, grant) == Refusal::kNone ? Refusal::kNone : refusal;
  }
  grant.keyspace = access::kEveryKeyspace;
  if (access::RemoveGrant(users, holder, grant) != Refusal::kNone) return refusal;
  *beyond_cql = true;
  return Refusal::kNone;
}

/// Roles belong to all protocols, so ALL on kEveryCqlKeyspace can list them but not change them.
CqlStatus AuthorizeAccessStatement(const Call& call, const Access& statement) {
  const bool lists = statement.action >= Action::kListRoles;
  const bool is_own =
      call.identity && statement.role == call.identity->user && !call.identity->passing;
  const bool sets_password =
      statement.action == Action::kAlterRole && !statement.login && !statement.superuser;
  if (is_own && (lists || sets_password)) return {};
  const bool within_cql =
      lists || statement.action == Action::kGrant || statement.action == Action::kRevoke;
  return call.Authorize(access::kAdmin, within_cql ? kEveryCqlKeyspace : access::kEveryKeyspace,
                        "");
}

Refusal EditUsers(Users& users, const Access& statement,
                  const std::optional<access::Password>& password, const access::Grant& grant,
                  bool* beyond_cql) {
  const access::Holder holder{.role = users.Find(statement.role) == nullptr,
                              .name = statement.role};
  switch (statement.action) {
    case Action::kGrantRole:
      return access::GrantRole(users, statement.role, statement.granted);
    case Action::kRevokeRole:
      return access::RevokeRole(users, statement.role, statement.granted);
    case Action::kGrant:
      return access::AddGrant(users, holder, grant);
    case Action::kRevoke:
      return RevokeCqlGrant(users, holder, grant, beyond_cql);
    default:
      return EditRole(users, statement, password);
  }
}

/// The user or role that a LIST is about, and its roles; without one, all of them.
bool IsListed(const Users& users, const Access& statement, const std::string& name) {
  const access::User* const subject = users.Find(statement.role);
  const bool follows_roles = statement.recursive || statement.action != Action::kListPermissions;
  return statement.role.empty() || name == statement.role ||
         (follows_roles && subject != nullptr && subject->roles.contains(name));
}

Response ListRoles(const Users& users, const Access& statement) {
  const Type text{TypeId::kText};
  const Type boolean{TypeId::kBoolean};
  const Type options{TypeId::kMap, {text, text}};
  std::map<std::string, Values> rows;
  for (const auto& [name, role] : users.roles) {
    if (statement.action == Action::kListRoles)
      rows[name] = {name, Flag(name == access::kRoot), Flag(false), Join(options, {}), "ALL"};
  }
  for (const auto& [name, user] : users.users) {
    rows[name] = {name, Flag(user.roles.contains(access::kRoot)), Flag(!user.disabled),
                  Join(options, {}), "ALL"};
  }
  std::vector<Values> listed;
  for (auto& [name, row] : rows) {
    if (IsListed(users, statement, name)) listed.push_back(std::move(row));
  }
  const auto column = [](std::string name, const Type& type) {
    return ColumnSpec{"system_auth", "roles", std::move(name), type};
  };
  return RowsOf({column(statement.action == Action::kListRoles ? "role" : "name", text),
                 column("super", boolean), column("login", boolean), column("options", options),
                 column("datacenters", text)},
                std::move(listed));
}

Response ListPermissions(const Catalog& catalog, const Users& users, const Access& statement,
                         const access::Grant& wanted) {
  std::vector<Values> rows;
  const auto add = [&](const std::string& name, const std::vector<access::Grant>& grants) {
    if (!IsListed(users, statement, name)) return;
    for (const access::Grant& grant : grants) {
      const bool everywhere = CoversAllKeyspaces(grant.keyspace);
      const bool whole = grant.keys == access::AllKeys() || grant.keys == AllTableKeys();
      const std::string keyspace = KeyspaceName(grant.keyspace);
      const bool covers =
          everywhere || (grant.keyspace == wanted.keyspace && (whole || grant.keys == wanted.keys));
      if ((!everywhere && catalog.Find(keyspace) == nullptr) || (statement.resource && !covers))
        continue;
      const std::string resource = ResourceText(grant);
      for (const std::string& permission : PermissionNames(grant.access & wanted.access))
        rows.push_back({name, name, resource, permission});
    }
  };
  for (const auto& [name, role] : users.roles) add(name, role.grants);
  for (const auto& [name, user] : users.users) add(name, user.grants);
  ColumnSpecs columns;
  for (const char* const name : {"role", "username", "resource", "permission"})
    columns.push_back({"system_auth", "permissions", name, {TypeId::kText}});
  return RowsOf(std::move(columns), std::move(rows));
}

}  // namespace

std::vector<std::string> PermissionNames(unsigned granted) {
  std::vector<std::string> names;
  if ((granted & access::kAdmin) != 0) names = {"CREATE", "ALTER", "DROP"};
  if ((granted & access::kRead) != 0) names.emplace_back("SELECT");
  if ((granted & access::kWrite) != 0) names.emplace_back("MODIFY");
  return names;
}

Task<CqlResult<Response>> RunAccess(const Call* call, const Access* statement) {
  node::AccessControl* const control = call->engine.host().access;
  if (control == nullptr) co_return Invalid("This node has no users");
  const bool lists = statement->action >= Action::kListRoles;
  COT_CO_TRY(AuthorizeAccessStatement(*call, *statement));
  COT_CO_ASSIGN(const access::Grant grant, GrantOf(*call, *statement));
  // A grant can name a table that does not exist, and must stay revocable.
  if (statement->action != Action::kRevoke) COT_CO_TRY(CheckResource(*call, *statement));
  if (lists) {
    const Users& users = control->users();
    if (!statement->role.empty() && users.Find(statement->role) == nullptr &&
        !users.roles.contains(statement->role)) {
      co_return Invalid("<role {}> doesn't exist", statement->role);
    }
    if (statement->action != Action::kListPermissions) co_return ListRoles(users, *statement);
    co_return ListPermissions(*call->engine.catalog(), users, *statement, grant);
  }
  const std::optional<access::Password> password =
      statement->password.transform(security::MakePassword);
  CqlStatus authorized;
  const node::AccessControl::Edit edit = [&](Users& users) {
    // The table or keyspace may have been dropped meanwhile, and its name could be used again.
    if (statement->action == Action::kGrant) authorized = CheckResource(*call, *statement);
    if (!authorized) return Refusal::kBadGrant;
    bool beyond_cql = statement->resource && call->engine.catalog()->Find(
                                                 call->KeyspaceOf(*statement->resource)) == nullptr;
    const Refusal refusal = EditUsers(users, *statement, password, grant, &beyond_cql);
    if (beyond_cql) authorized = call->Authorize(access::kAdmin, access::kEveryKeyspace, "");
    return authorized ? refusal : Refusal::kBadGrant;  // any refusal discards the edit
  };
  const node::Author author{"cql", std::string(call->client),
                            call->identity ? call->identity->user : ""};
  const Result<Refusal> changed = co_await control->Change(edit, call->engine.Deadline(), author);
  COT_CO_TRY(authorized);
  if (!changed)
    co_return Refuse(
        changed.error().outcome == Outcome::kUnknown ? Code::kServerError : Code::kOverloaded, "{}",
        Describe(changed.error()));
  if (*changed == Refusal::kNotGranted) {
    COT_CO_TRY(CheckResource(*call, *statement));
    co_return NothingRevoked(*statement, grant);
  }
  if (NestsRoles(control->users(), *statement, *changed))
    co_return Invalid(
        "Coterie does not support nested roles; grant a role without LOGIN to a user");
  if (*changed != Refusal::kNone)
    co_return Invalid("{}: {}", statement->role, access::TextOf(*changed));
  constexpr std::string_view kActions[] = {"create role", "alter role", "drop role", "grant role",
                                           "revoke role", "grant",      "revoke"};
  call->Audit(kActions[static_cast<int>(statement->action)], statement->role);
  co_return Response();
}

}  // namespace coterie::cql
