// What pg_catalog tells of users, roles and their rights: the cluster's own (src/access).
#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "access/public_role.h"
#include "node/access/access_control.h"
#include "sql/run/execution.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/system/system_rows.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Users and roles have no numbers of their own; these are the same at every node.
Oid OidOfRole(std::string_view name) {
  if (name == "postgres") return kPostgresRole;
  const std::uint64_t hash = Hash(type_oid::kText, Datum::Text(name));
  return static_cast<Oid>(0x3000'0000 | (hash & 0x0fff'ffff));
}

/// Null: there are none.
const access::Users* UsersOf(const Execution& x) {
  const node::AccessControl* const access = x.session.database.host.access;
  return access == nullptr ? nullptr : &access->users();
}

void AddRole(std::string_view name, bool logs_in, bool super, Rows& rows,
             std::uint32_t connections_max = 0) {
  const Datum oid = Number(OidOfRole(name));
  rows.Add({{"oid", oid},
            {"rolname", Text(name)},
            {"rolsuper", Datum(super)},
            {"rolinherit", Datum(true)},
            {"rolcreaterole", Datum(super)},
            {"rolcreatedb", Datum(super)},
            {"rolcanlogin", Datum(logs_in)},
            {"rolreplication", Datum(super)},
            {"rolbypassrls", Datum(super)},
            {"rolconnlimit", Number(connections_max == 0 ? -1 : std::int64_t{connections_max})},
            {"usename", Text(name)},
            {"usesysid", oid},
            {"usecreatedb", Datum(super)},
            {"usesuper", Datum(super)},
            {"userepl", Datum(super)},
            {"usebypassrls", Datum(super)}});
}

}  // namespace

std::string NameOfRole(Oid role, const Execution& x) {
  if (role == kPostgresRole) return "postgres";
  const access::Users* const users = UsersOf(x);
  if (users == nullptr) return "";
  for (const auto& [name, user] : users->users) {
    if (OidOfRole(name) == role) return name;
  }
  for (const auto& [name, one] : users->roles) {
    if (OidOfRole(name) == role) return name;
  }
  return "";
}

Oid OidOfDatabase(std::string_view name, std::string_view own) {
  const auto hash = static_cast<Oid>(Hash(type_oid::kText, Text(name)));
  return name == own ? 5 : 0x2000'0000 | (hash & 0x0fff'ffff);
}

/// `postgres` is who has made everything, whether or not there is a user of that name.
void FillRoles(const Catalog&, Execution& x, Rows& rows) {
  const access::Users* const users = UsersOf(x);
  const access::User* const owner = users == nullptr ? nullptr : users->Find("postgres");
  AddRole("postgres", true, true, rows, owner == nullptr ? 0 : owner->connections_max);
  if (users == nullptr) return;
  for (const auto& [name, user] : users->users) {
    if (name != "postgres")
      AddRole(name, !user.disabled, user.roles.contains(access::kRoot), rows, user.connections_max);
  }
  for (const auto& [name, role] : users->roles) {
    if (users->Find(name) == nullptr && name != access::kPublicRole)
      AddRole(name, false, false, rows);
  }
}

void FillMembers(const Catalog&, Execution& x, Rows& rows) {
  const access::Users* const users = UsersOf(x);
  if (users == nullptr) return;
  for (const auto& [name, user] : users->users) {
    for (const std::string& role : user.roles) {
      if (role == access::kRoot) continue;
      rows.Add({{"roleid", Number(OidOfRole(role))},
                {"member", Number(OidOfRole(name))},
                {"grantor", Number(kPostgresRole)}});
    }
  }
}

Datum AclOf(const Table& table, const Execution& x) {
  const access::Users* const users = UsersOf(x);
  if (users == nullptr || table.is_system()) return Datum();
  const bool sequence = table.stored.kind() == "S";
  Array out{.element = type_oid::kText};
  const auto add = [&](const std::string& name, const std::vector<access::Grant>& grants) {
    const std::string letters = AclLetters(grants, x.session.database.keyspace(), table);
    const std::string grantee = name == access::kPublicRole ? "" : Quoted(name);
    if (!letters.empty())
      out.elements.push_back(Text(fmt::format("{}={}/postgres", grantee, letters)));
  };
  for (const auto& [name, user] : users->users) add(name, user.grants);
  for (const auto& [name, role] : users->roles) add(name, role.grants);
  if (out.elements.empty()) return Datum();
  out.elements.insert(out.elements.begin(),
                      Text(sequence ? "postgres=rwU/postgres" : "postgres=arwdDxt/postgres"));
  out.dimensions.push_back({.length = static_cast<std::int32_t>(out.elements.size())});
  return Datum(std::move(out));
}

}  // namespace coterie::sql
