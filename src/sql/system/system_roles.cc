// The cluster's users and roles (src/access) in pg_catalog.
#include <string>
#include <utility>
#include <vector>

#include "access/public_role.h"
#include "sql/catalog/secured.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/state/stored_settings.h"
#include "sql/system/system_security.h"
#include "sql/system/system_settings.h"
#include "sql/types/type.h"

namespace coterie::sql {

using access::SqlRole;

namespace {

struct ShownRole {
  Oid oid = 0;
  std::string_view name;
  bool logs_in = false;
  bool superuser = false;
  SqlRole sql{};
  std::uint32_t connections_max = 0;
  RoleSet member_of{};
  Datum settings{};
};

/// `postgres` is there whether or not the cluster has a user of that name.
std::vector<ShownRole> ShownRoles(const SessionState& session) {
  const access::Users& users = VisibleUsers(session);
  std::vector<ShownRole> out = {
      {.oid = kBootstrapRole,
       .name = "postgres",
       .logs_in = true,
       .superuser = true,
       .sql = {.attributes = SqlRole::kCreateRole | SqlRole::kCreateDatabase |
                             SqlRole::kReplication | SqlRole::kBypassRowSecurity}}};
  for (const auto& [id, name] : kPredefinedRoles) {
    if (!FindPrincipal(users, name)) out.push_back({.oid = id, .name = name});
  }
  for (const access::Principal& one : AllPrincipals(users)) {
    if (one.role != nullptr && (one.name == access::kPublicRole || users.Find(one.name) != nullptr))
      continue;
    ShownRole role{.oid = ShownRoleOid(session, one.id()),
                   .name = one.name,
                   .logs_in = one.user != nullptr && !one.user->disabled,
                   .superuser = one.is_root(),
                   .sql = one.sql(),
                   .connections_max = one.user != nullptr ? one.user->connections_max : 0,
                   .member_of = DirectRolesOf(users, one)};
    if (role.oid != kBootstrapRole) {
      out.push_back(std::move(role));
      continue;
    }
    if (FindRoleId(session, one.name) == kBootstrapRole) {
      role.logs_in = role.superuser = true;
      role.sql.attributes |= out[0].sql.attributes;
    }
    out[0] = std::move(role);
  }
  std::map<Oid, Datum> settings =
      ShownSettingsByRole(DatabaseSecurityIn(users, kAllDatabases), session);
  for (ShownRole& role : out) role.settings = settings[role.oid];
  return out;
}

/// The columns of pg_authid, pg_roles, pg_shadow and pg_user.
void AddRoleRow(const ShownRole& role, Rows& rows) {
  constexpr std::int64_t kSecondsBefore2000 = 946'684'800;
  const auto has = [&role](SqlRole::Attribute one) { return Datum(role.sql.Has(one)); };
  const Datum until = role.sql.valid_until_s == 0
                          ? Datum()
                          : Number((role.sql.valid_until_s - kSecondsBefore2000) * 1'000'000);
  rows.Add({{"oid", Number(role.oid)},
            {"rolname", Text(role.name)},
            {"rolsuper", Datum(role.superuser)},
            {"rolinherit", Datum(!role.sql.Has(SqlRole::kNoInherit))},
            {"rolcreaterole", has(SqlRole::kCreateRole)},
            {"rolcreatedb", has(SqlRole::kCreateDatabase)},
            {"rolcanlogin", Datum(role.logs_in)},
            {"rolreplication", has(SqlRole::kReplication)},
            {"rolbypassrls", has(SqlRole::kBypassRowSecurity)},
            {"rolconnlimit",
             Number(role.connections_max == 0 ? -1 : std::int64_t{role.connections_max})},
            {"rolvaliduntil", until},
            {"usename", Text(role.name)},
            {"usesysid", Number(role.oid)},
            {"usecreatedb", has(SqlRole::kCreateDatabase)},
            {"usesuper", Datum(role.superuser)},
            {"userepl", has(SqlRole::kReplication)},
            {"usebypassrls", has(SqlRole::kBypassRowSecurity)},
            {"valuntil", until},
            {"rolconfig", role.settings},
            {"useconfig", role.settings}});
}

void FillAllRoles(const Catalog&, Execution& x, Rows& rows) {
  for (const ShownRole& role : ShownRoles(x.session)) AddRoleRow(role, rows);
}

void FillLoginRoles(const Catalog&, Execution& x, Rows& rows) {
  for (const ShownRole& role : ShownRoles(x.session)) {
    if (role.logs_in) AddRoleRow(role, rows);
  }
}

void FillGroupRoles(const Catalog&, Execution& x, Rows& rows) {
  const std::vector<ShownRole> all = ShownRoles(x.session);
  for (const ShownRole& group : all) {
    if (group.logs_in) continue;
    std::vector<Oid> members;
    for (const ShownRole& one : all) {
      if (one.member_of.contains(group.oid)) members.push_back(one.oid);
    }
    rows.Add({{"groname", Text(group.name)},
              {"grosysid", Number(group.oid)},
              {"grolist", members.empty() ? Datum(Array{.element = type_oid::kOid})
                                          : NumberArray(type_oid::kOid, members)}});
  }
}

/// Grantors of memberships are not recorded: they have no effect in PostgreSQL 15.
void FillRoleMembers(const Catalog&, Execution& x, Rows& rows) {
  for (const ShownRole& member : ShownRoles(x.session)) {
    for (const RoleId role : member.member_of) {
      if (RoleNameOf(x.session, role).empty()) continue;
      rows.Add({{"roleid", Number(ShownRoleOid(x.session, role))},
                {"member", Number(member.oid)},
                {"grantor", Number(kBootstrapRole)},
                {"admin_option", Datum(member.sql.admin_of.contains(role))}});
    }
  }
}

}  // namespace

Oid OidOfDatabase(std::string_view name, std::string_view own) {
  const auto hash = static_cast<Oid>(Hash(type_oid::kText, Text(name)));
  return name == own ? 5 : 0x2000'0000 | (hash & 0x0fff'ffff);
}

std::span<const SystemRowSource> PrivilegeRowSources() {
  static constexpr SystemRowSource kSources[] = {
      {"pg_authid", FillAllRoles},       {"pg_roles", FillAllRoles},
      {"pg_user", FillLoginRoles},       {"pg_shadow", FillLoginRoles},
      {"pg_group", FillGroupRoles},      {"pg_auth_members", FillRoleMembers},
      {"pg_namespace", FillSchemas},     {"pg_default_acl", FillDefaultAcl},
      {"pg_shdepend", FillSharedDepend}, {"pg_policy", FillPolicies},
      {"pg_policies", FillPolicies}};
  return kSources;
}

}  // namespace coterie::sql
