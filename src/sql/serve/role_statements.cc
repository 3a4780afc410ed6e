#include "sql/serve/role_statements.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "access/public_role.h"
#include "security/saslprep.h"
#include "security/scram.h"
#include "sql/catalog/secured.h"
#include "sql/state/rights.h"
#include "sql/state/stored_settings.h"
#include "sql/types/type.h"

namespace coterie::sql {

using access::Refusal;
using access::SqlRole;

namespace {

/// Not before version 13: older nodes ignore the mark, and a rollback would lock the role out.
bool MarksSqlLogins(const SessionState& session) {
  return session.database.host.has_feature(Feature::kSqlPublicConnect);
}

struct RoleOptions {
  std::optional<access::Password> password{};
  std::optional<bool> login{};
  std::optional<bool> superuser{};
  std::optional<std::uint32_t> connections_max{};  ///< 0: no limit
  std::optional<std::int64_t> valid_until_s{};
  std::uint32_t set = 0;  ///< of SqlRole::Attribute
  std::uint32_t cleared = 0;
  std::vector<MembershipChange> memberships{};

  /// Whether only a user of the cluster can have them.
  bool need_user() const {
    return login.value_or(false) || superuser.value_or(false) || connections_max.value_or(0) != 0 ||
           (password && !password->keys.empty());
  }
};

constexpr std::pair<std::string_view, SqlRole::Attribute> kRoleAttributes[] = {
    {"inherit", SqlRole::kNoInherit},
    {"createrole", SqlRole::kCreateRole},
    {"createdb", SqlRole::kCreateDatabase},
    {"isreplication", SqlRole::kReplication},
    {"bypassrls", SqlRole::kBypassRowSecurity}};

SqlResult<std::uint32_t> ConnectionLimitOf(int limit) {
  if (limit == -1) return 0U;
  if (limit < 0) return Refuse("22023", fmt::format("invalid connection limit: {}", limit));
  if (limit == 0) return Refuse("0A000", "CONNECTION LIMIT 0 is not supported: use NOLOGIN");
  return static_cast<std::uint32_t>(limit);
}

SqlResult<std::int64_t> ValidUntilOf(std::string_view text, const SessionState& session) {
  constexpr std::int64_t kSecondsFrom1970To2000 = 946'684'800;
  const auto context = session.MakeContext();
  COT_ASSIGN(const Datum time, FromText(type_oid::kTimestamptz, -1, text, context->call.style));
  if (time.integer() == INT64_MAX) return 0;
  return std::max<std::int64_t>(1, (time.integer() / 1'000'000) + kSecondsFrom1970To2000);
}

access::Password PasswordOfText(const std::string& text) {
  if (text.empty()) return {};
  if (auto made = security::ParsePassword(text)) return *made;
  return security::MakeSaslPassword(text);
}

SqlStatus ReadMemberships(const PgQuery__DefElem& option, const std::string& role,
                          const SessionState& session, RoleOptions* out) {
  const std::string_view name = option.defname;
  for (const Node* node : COT_NODES(option.arg->list, items)) {
    COT_ASSIGN(std::string other, RoleNameOf(*node->role_spec, session));
    MembershipChange change{
        .role = role, .member = std::move(other), .admin_option = name == "adminmembers"};
    if (name == "addroleto") std::swap(change.role, change.member);
    out->memberships.push_back(std::move(change));
  }
  return {};
}

SqlResult<RoleOptions> ReadRoleOptions(Nodes options, const std::string& role,
                                       const SessionState& session) {
  RoleOptions out;
  std::set<std::string_view> seen;
  for (const Node* node : options) {
    const PgQuery__DefElem& option = *node->def_elem;
    const std::string_view name = option.defname;
    if (!seen.insert(name).second) return Refuse("42601", "conflicting or redundant options");
    const Node* const value = option.arg;
    const bool on =
        value != nullptr && value->node_case == COT_NODE(BOOLEAN) && value->boolean->boolval != 0;
    const auto* const attribute = std::ranges::find_if(
        kRoleAttributes, [name](const auto& one) { return one.first == name; });
    if (attribute != std::end(kRoleAttributes)) {
      (on != (name == "inherit") ? out.set : out.cleared) |= attribute->second;
    } else if (name == "password") {
      out.password = PasswordOfText(std::string(WordOf(value)));
    } else if (name == "canlogin") {
      out.login = on;
    } else if (name == "superuser") {
      out.superuser = on;
    } else if (name == "connectionlimit") {
      COT_ASSIGN(out.connections_max, ConnectionLimitOf(value->integer->ival));
    } else if (name == "validUntil") {
      COT_ASSIGN(out.valid_until_s, ValidUntilOf(WordOf(value), session));
    } else if (name == "addroleto" || name == "rolemembers" || name == "adminmembers") {
      COT_TRY(ReadMemberships(option, role, session, &out));
    } else if (name != "sysid") {  // which PostgreSQL ignores too
      return Refuse("0A000", fmt::format("this option of roles is not supported: {}", name));
    }
  }
  return out;
}

/// What CREATEROLE does not allow.
SqlStatus CheckMaySetOptions(const SessionState& session, const RoleOptions& options) {
  if (ClusterActor(session)->administers) return {};
  if (options.superuser.value_or(false))
    return Refuse("42501", "must be superuser to create or alter superusers");
  if ((options.set & (SqlRole::kBypassRowSecurity | SqlRole::kReplication)) != 0)
    return Refuse("42501", "must be superuser to set BYPASSRLS or REPLICATION");
  return {};
}

/// Requires: the principal exists.
Refusal ApplyRoleOptions(access::Users& users, const std::string& name,
                         const RoleOptions& options) {
  if (users.Find(name) == nullptr && options.need_user()) ConvertToUser(users, name);
  SqlRole& sql = *MutableSqlRole(users, name);
  sql.attributes = (sql.attributes | options.set) & ~options.cleared;
  sql.valid_until_s = options.valid_until_s.value_or(sql.valid_until_s);
  const auto found = users.users.find(name);
  if (found == users.users.end()) return Refusal::kNone;
  access::User& user = found->second;
  if (options.password && user.is_external()) return Refusal::kExternalUser;
  if (options.password) SetPassword(users, name, *options.password);
  if (options.login) user.disabled = !*options.login;
  user.connections_max = options.connections_max.value_or(user.connections_max);
  if (!options.superuser || *options.superuser == user.roles.contains(access::kRoot))
    return Refusal::kNone;
  return *options.superuser ? GrantRole(users, name, access::kRoot)
                            : RevokeRole(users, name, access::kRoot);
}

SqlStatus CheckNewRoleName(const SessionState& session, const std::string& name) {
  if (FindPrincipal(VisibleUsers(session), name) && name != access::kPublicRole)
    return Refuse("42710", fmt::format("role \"{}\" already exists", name));
  const auto is_it = [&name](const auto& one) { return one.second == name; };
  const bool special = name == access::kRoot || name == "postgres";
  if (name == access::kPublicRole || std::ranges::any_of(kPredefinedRoles, is_it) ||
      (special && !ClusterActor(session)->administers)) {
    return Refuse("42939", fmt::format("role name \"{}\" is reserved", name));
  }
  return {};
}

/// The id of a user or role that is stored, and that the current user may change.
SqlResult<RoleId> FindManagedRole(const SessionState& session, const std::string& name) {
  const std::optional<access::Principal> principal = FindPrincipal(VisibleUsers(session), name);
  if (principal) {
    COT_TRY(CheckMayManageRole(session, principal->id()));
    return principal->id();
  }
  const std::optional<RoleId> built_in = FindRoleId(session, name);
  if (built_in && built_in != kBootstrapRole)
    return Refuse("42939", fmt::format("role name \"{}\" is reserved", name));
  return Refuse("42704", fmt::format("role \"{}\" does not exist", name));
}

struct RoleDependents {
  std::vector<std::string> lines;
  bool has_privileges = false;  ///< which do not keep the role from being dropped
};

/// `database` "": the session's own.
void AddRoleDependents(const Catalog& catalog, RoleId role, std::string_view database,
                       RoleDependents* out) {
  constexpr std::size_t kLinesMax = 100;
  ForEachRoleReference(catalog, [&](const RoleReference& one) {
    if (one.role != role || one.object >= kFirstTemporaryOid) return;
    out->has_privileges = out->has_privileges || one.is_simple_grant;
    if (one.is_simple_grant || out->lines.size() >= kLinesMax) return;
    std::string line = fmt::format("{} {} {}",
                                   one.type == RoleReference::Type::kOwner ? "owner of"
                                   : one.type == RoleReference::Type::kAcl ? "privileges for"
                                                                           : "target of",
                                   one.word, one.name);
    if (!database.empty()) line = fmt::format("objects in database {}", database);
    if (std::ranges::count(out->lines, line) == 0) out->lines.push_back(std::move(line));
  });
}

/// The catalogs of the other databases, by name.
using OtherCatalogs = std::vector<std::pair<std::string, CatalogPtr>>;

runtime::Task<SqlResult<OtherCatalogs>> ReadOtherCatalogs(SessionState* session) {
  OtherCatalogs out;
  const Database::Host& host = session->database.host;
  if (!host.catalog_of) co_return out;
  const std::vector<std::string> names = host.databases();
  for (const std::string& name : names) {
    if (name == session->start.database) continue;
    const SqlResult<CatalogPtr> catalog = co_await host.catalog_of(name);
    if (catalog) {
      out.emplace_back(name, *catalog);
    } else if (!catalog.error().Is("3D000") && !catalog.error().Is("XX001")) {
      co_return std::unexpected(catalog.error());  // those two: it is gone, or is no SQL database
    }
  }
  co_return out;
}

SqlStatus CheckRoleIsUnused(SessionState& session, RoleId role, const std::string& name,
                            const OtherCatalogs& others) {
  if (name != session.start.user &&
      (name == session.CurrentUser() || name == SessionUserOf(session)))
    return Refuse("55006", "current user cannot be dropped");
  RoleDependents dependents;
  AddRoleDependents(*session.catalog, role, "", &dependents);
  for (const auto& [database, catalog] : others)
    AddRoleDependents(*catalog, role, database, &dependents);
  for (const std::string& database : session.database.host.databases()) {
    if (DatabaseSecurityIn(VisibleUsers(session), database).security().owner() == role)
      dependents.lines.push_back(fmt::format("owner of database {}", database));
  }
  if (!dependents.lines.empty()) {
    SqlError error{.state = "2BP01"};
    error.message =
        fmt::format("role \"{}\" cannot be dropped because some objects depend on it", name);
    error.detail = fmt::format("{}", fmt::join(dependents.lines, "\n"));
    return std::unexpected(std::move(error));
  }
  if (dependents.has_privileges) {
    session.Notice("NOTICE",
                   {.state = "00000",
                    .message = fmt::format("dropping role \"{}\" revokes its privileges", name)});
  }
  return {};
}

}  // namespace

SqlStatus CreateRole(SessionState& session, const PgQuery__CreateRoleStmt& s) {
  const std::string name = s.role;
  COT_ASSIGN(RoleOptions options, ReadRoleOptions(COT_NODES(&s, options), name, session));
  const ActorPtr actor = ClusterActor(session);
  if (!actor->administers && !actor->Has(SqlRole::kCreateRole))
    return Refuse("42501", "permission denied to create role");
  COT_TRY(CheckMaySetOptions(session, options));
  COT_TRY(CheckNewRoleName(session, name));
  if (!options.login) options.login = s.stmt_type == PG_QUERY__ROLE_STMT_TYPE__ROLESTMT_USER;
  if (name == access::kRoot && *options.login) options.superuser = true;
  if (MarksSqlLogins(session)) options.set |= SqlRole::kSqlLogin;
  // The transaction may store the id in the catalog, so it cannot be drawn at the commit.
  runtime::World& world = session.database.world();
  const RoleId id = DrawRoleId(VisibleUsers(session), [&] { return world.random().Next(); });
  COT_TRY(TryRoleChange(session, [name, options, id](access::Users& users) {
    if (FindPrincipal(users, name) || FindPrincipal(users, id)) return Refusal::kRoleExists;
    const Refusal added = options.need_user() ? AddUser(users, name, {}) : AddRole(users, name);
    if (added != Refusal::kNone) return added;
    MutableSqlRole(users, name)->id = id;
    return ApplyRoleOptions(users, name, options);
  }));
  for (const MembershipChange& change : options.memberships)
    COT_TRY(ChangeMembership(session, change));
  return {};
}

SqlStatus AlterRole(SessionState& session, const PgQuery__AlterRoleStmt& s) {
  COT_ASSIGN(const std::string name, RoleNameOf(*s.role, session));
  COT_ASSIGN(RoleOptions options, ReadRoleOptions(COT_NODES(&s, options), name, session));
  if (!options.memberships.empty()) {  // ALTER GROUP ... ADD USER, or DROP USER
    for (MembershipChange& change : options.memberships) {
      change.is_grant = s.action >= 0;
      COT_TRY(ChangeMembership(session, change));
    }
    if (s.n_options == 1) return {};
  }
  COT_ASSIGN(const RoleId id, FindManagedRole(session, name));
  COT_TRY(CheckMaySetOptions(session, options));
  if (options.login.value_or(false) && MarksSqlLogins(session)) options.set |= SqlRole::kSqlLogin;
  const ActorPtr target = ActorOf(session, id);
  if (target->administers && !target->superuser &&
      (options.cleared & (SqlRole::kCreateDatabase | SqlRole::kCreateRole)) != 0) {
    SqlError error{.state = "0A000"};
    error.message =
        "NOCREATEDB and NOCREATEROLE are not supported for a user with the admin permission";
    error.hint = "Use coterie user revoke.";
    return std::unexpected(std::move(error));
  }
  return TryRoleChange(session, [id, options](access::Users& users) {
    const std::optional<access::Principal> principal = FindPrincipal(users, id);
    if (!principal) return Refusal::kNoRole;
    return ApplyRoleOptions(users, std::string(principal->name), options);
  });
}

SqlStatus RenameRole(SessionState& session, const PgQuery__RenameStmt& s) {
  const std::string from = s.subname;
  const std::string to = s.newname;
  COT_ASSIGN(const RoleId id, FindManagedRole(session, from));
  if (from == SessionUserOf(session) || from == session.start.user || from == session.CurrentUser())
    return Refuse("0A000", "the session user and the current user cannot be renamed");
  COT_TRY(CheckNewRoleName(session, to));
  for (const std::string& name : {from, to}) {
    if (name == access::kRoot || name == access::kPublicRole || name == "postgres")
      return Refuse("42939", fmt::format("role name \"{}\" is reserved", name));
  }
  return TryRoleChange(session, [id, to](access::Users& users) {
    const std::optional<access::Principal> principal = FindPrincipal(users, id);
    if (!principal) return Refusal::kNoRole;
    if (FindPrincipal(users, to)) return Refusal::kRoleExists;
    RenamePrincipal(users, principal->name, to);
    return Refusal::kNone;
  });
}

runtime::Task<SqlStatus> DropRoles(SessionState* session, const PgQuery__DropRoleStmt* s) {
  const ActorPtr actor = ClusterActor(*session);
  if (!actor->administers && !actor->Has(SqlRole::kCreateRole))
    co_return Refuse("42501", "permission denied to drop role");
  COT_CO_ASSIGN(const OtherCatalogs others, co_await ReadOtherCatalogs(session));
  for (const Node* node : COT_NODES(s, roles)) {
    COT_CO_ASSIGN(const std::string name, RoleNameOf(*node->role_spec, *session));
    const SqlResult<RoleId> id = FindManagedRole(*session, name);
    if (!id && s->missing_ok && id.error().Is("42704")) {
      session->Notice("NOTICE", {.state = "00000", .message = id.error().message + ", skipping"});
      continue;
    }
    COT_CO_TRY(id);
    COT_CO_TRY(CheckRoleIsUnused(*session, *id, name, others));
    const auto drop = [role = *id, name](access::Users& users) {
      const std::optional<access::Principal> principal = FindPrincipal(users, role);
      if (!principal) return Refusal::kNoRole;
      ForgetStoredSettings(role, &users);
      return principal->user != nullptr ? RemoveUser(users, name) : RemoveRole(users, name);
    };
    COT_CO_TRY(TryRoleChange(*session, drop));
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
