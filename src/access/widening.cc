#include "access/widening.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "access/membership.h"
#include "access/public_role.h"
#include "base/contains.h"

namespace coterie::access {
namespace {

std::int64_t WidenedMsOf(const Principal& principal) {
  return principal.user != nullptr ? principal.user->widened_ms : principal.role->widened_ms;
}

/// A grant that begins later gives no table: it is on other keys, or only lets a role connect.
bool ReachesSqlKeys(const Grant& grant) { return grant.keys.begin <= std::string_view("\1"); }

bool HasGained(const Users& before, const Principal& was, const Users& next, const Principal& is) {
  const auto is_new = [&was](const Grant& grant) {
    return ReachesSqlKeys(grant) && !RangeContains(was.grants(), grant);
  };
  const SqlRole& old_sql = was.sql();
  const SqlRole& sql = is.sql();
  const bool has_same_roles =
      sql.member_of == old_sql.member_of &&
      (is.user == nullptr || (was.user != nullptr && is.user->roles == was.user->roles));
  return (sql.Has(SqlRole::kBypassRowSecurity) && !old_sql.Has(SqlRole::kBypassRowSecurity)) ||
         (old_sql.Has(SqlRole::kNoInherit) && !sql.Has(SqlRole::kNoInherit)) ||
         (is.is_root() && !was.is_root()) || std::ranges::any_of(is.grants(), is_new) ||
         (!has_same_roles &&
          !std::ranges::includes(DirectRolesOf(before, was), DirectRolesOf(next, is)));
}

}  // namespace

void NoteWidenedRights(const Users& before, Users& next, std::int64_t now_ms) {
  std::map<RoleId, Principal> earlier;
  for (const Principal& one : AllPrincipals(before)) earlier.emplace(one.id(), one);
  const auto widened_ms = [&](const Principal& is) {
    const auto found = earlier.find(is.id());
    // The public role comes into being with its first grant, and has always had every member.
    static const Role no_grants;
    const bool is_known = found != earlier.end();
    if (!is_known && is.name != kPublicRole) return now_ms;
    const Principal was = is_known ? found->second : Principal{.name = is.name, .role = &no_grants};
    return HasGained(before, was, next, is) ? std::max(now_ms, WidenedMsOf(was)) : WidenedMsOf(was);
  };
  for (auto& [name, user] : next.users) user.widened_ms = widened_ms({.name = name, .user = &user});
  for (auto& [name, role] : next.roles) role.widened_ms = widened_ms({.name = name, .role = &role});
}

std::int64_t LastWidenedMs(const Users& users, const std::set<RoleId>& principals) {
  std::int64_t latest = 0;
  const auto visit = [&](const Principal& one) {
    if (WidenedMsOf(one) > latest && (one.name == kPublicRole || principals.contains(one.id())))
      latest = WidenedMsOf(one);
  };
  for (const auto& [name, user] : users.users) visit({.name = name, .user = &user});
  for (const auto& [name, role] : users.roles) visit({.name = name, .role = &role});
  return latest;
}

}  // namespace coterie::access
