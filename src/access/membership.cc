#include "access/membership.h"

#include <algorithm>
#include <string>
#include <utility>

#include "access/mutants.h"
#include "access/oidc.h"

namespace coterie::access {
namespace {

// Drawn ids, and those that follow from the names of users and of roles, have separate ranges. All
// are below 2^31, since clients read OIDs as signed numbers.
constexpr RoleId kFirstDrawnId = 0x1000'0000, kFirstUserId = 0x4000'0000,
                 kFirstRoleId = 0x6000'0000;

/// FNV-1a. Catalogs store the result, so it must never change.
RoleId DerivedRoleId(std::string_view name, bool user) {
  std::uint64_t hash = 0xcbf2'9ce4'8422'2325U;
  for (const char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100'0000'01b3U;
  return (user ? kFirstUserId : kFirstRoleId) |
         static_cast<RoleId>((hash ^ (hash >> 32U)) & 0x1fff'ffffU);
}

template <class Visit>
void ForEachSqlRole(Users& users, Visit visit) {
  for (auto& [name, user] : users.users) visit(name, /*user=*/true, user.sql);
  for (auto& [name, role] : users.roles) visit(name, /*user=*/false, role.sql);
}

/// Appends the direct roles that are not in `seen` yet.
void VisitDirectRoles(const Users& users, const Principal& member, std::set<RoleId>* seen,
                      std::vector<Principal>* out) {
  if (member.user != nullptr) {
    for (const std::string& name : member.user->roles) {
      const auto found = users.roles.find(name);
      if (found == users.roles.end() || name == kRoot) continue;
      const Principal role{.name = found->first, .role = &found->second};
      if (seen->insert(role.id()).second) out->push_back(role);
    }
  }
  for (const RoleId id : member.sql().member_of) {
    if (!seen->insert(id).second) continue;
    if (const std::optional<Principal> role = FindPrincipal(users, id)) out->push_back(*role);
  }
}

}  // namespace

RoleId Principal::id() const {
  return sql().id != 0 ? sql().id : DerivedRoleId(name, user != nullptr);
}

std::vector<Principal> AllPrincipals(const Users& users) {
  std::vector<Principal> out;
  out.reserve(users.users.size() + users.roles.size());
  for (const auto& [name, user] : users.users) out.push_back({.name = name, .user = &user});
  for (const auto& [name, role] : users.roles) out.push_back({.name = name, .role = &role});
  return out;
}

std::optional<Principal> FindPrincipal(const Users& users, std::string_view name) {
  if (const auto user = users.users.find(name); user != users.users.end())
    return Principal{.name = user->first, .user = &user->second};
  const auto role = users.roles.find(name);
  if (role == users.roles.end()) return std::nullopt;
  return Principal{.name = role->first, .role = &role->second};
}

std::optional<Principal> FindPrincipal(const Users& users, RoleId id) {
  for (const auto& [name, user] : users.users) {
    if (const Principal one{.name = name, .user = &user}; one.id() == id) return one;
  }
  for (const auto& [name, role] : users.roles) {
    if (const Principal one{.name = name, .role = &role}; one.id() == id) return one;
  }
  return std::nullopt;
}

std::set<RoleId> DirectRolesOf(const Users& users, const Principal& member) {
  std::set<RoleId> out;
  std::vector<Principal> unused;
  VisitDirectRoles(users, member, &out, &unused);
  return out;
}

std::set<RoleId> RolesOf(const Users& users, const Principal& member, Follow follow) {
  std::set<RoleId> out;
  std::vector<Principal> pending = {member};
  while (!pending.empty()) {
    const Principal next = pending.back();
    pending.pop_back();
    const bool stops = follow == Follow::kInherited && next.sql().Has(SqlRole::kNoInherit);
    if (!stops || COT_ACCESS_MUTANT(kAlwaysInherits)) VisitDirectRoles(users, next, &out, &pending);
  }
  return out;
}

SqlRole* MutableSqlRole(Users& users, std::string_view name) {
  if (const auto user = users.users.find(name); user != users.users.end()) return &user->second.sql;
  const auto role = users.roles.find(name);
  return role == users.roles.end() ? nullptr : &role->second.sql;
}

void AddMembership(Users& users, std::string_view member, RoleId role) {
  const auto user = users.users.find(member);
  const std::optional<Principal> target = FindPrincipal(users, role);
  if (user != users.users.end() && target && target->role != nullptr) {
    user->second.roles.emplace(target->name);
    user->second.external.roles.erase(std::string(target->name));
  } else {
    MutableSqlRole(users, member)->member_of.insert(role);
  }
}

void RemoveMembership(Users& users, std::string_view member, RoleId role) {
  const auto user = users.users.find(member);
  const std::optional<Principal> target = FindPrincipal(users, role);
  if (user != users.users.end() && target && target->role != nullptr)
    user->second.roles.erase(std::string(target->name));
  SqlRole& sql = *MutableSqlRole(users, member);
  sql.member_of.erase(role);
  sql.admin_of.erase(role);
}

void ConvertToUser(Users& users, std::string_view role) {
  const std::string name(role);
  const RoleId id = FindPrincipal(users, name)->id();
  UnmapRole(users, name);
  Role old = std::move(users.roles.extract(name).mapped());
  for (auto& [member_name, member] : users.users) {
    if (member.roles.erase(name) > 0) member.sql.member_of.insert(id);
  }
  User& user = users.users[name];
  user.grants = std::move(old.grants);
  user.sql = std::move(old.sql);
  user.sql.id = id;
  user.disabled = true;
  user.since = users.revision + 1;
  for (const RoleId parent : std::exchange(user.sql.member_of, {}))
    AddMembership(users, name, parent);
}

void RenamePrincipal(Users& users, std::string_view from, std::string_view to) {
  const std::string old_name(from);
  MutableSqlRole(users, old_name)->id = FindPrincipal(users, old_name)->id();
  if (auto user = users.users.extract(old_name)) {
    user.key() = to;
    user.mapped().since = users.revision + 1;
    user.mapped().access_key_mask.clear();
    user.mapped().has_old_name = false;
    users.users.insert(std::move(user));
    return;
  }
  RenameMappedRole(users, old_name, to);
  auto role = users.roles.extract(old_name);
  role.key() = to;
  users.roles.insert(std::move(role));
  for (auto& [name, member] : users.users) {
    if (member.roles.erase(old_name) > 0) member.roles.emplace(to);
  }
}

void RemoveMembersOf(Users& users, RoleId id) {
  ForEachSqlRole(users, [id](const std::string&, bool, SqlRole& sql) {
    sql.member_of.erase(id);
    sql.admin_of.erase(id);
  });
}

RoleId DrawRoleId(const Users& users, const std::function<std::uint64_t()>& random) {
  for (;;) {
    const auto id =
        static_cast<RoleId>(kFirstDrawnId + (random() % (kFirstUserId - kFirstDrawnId)));
    if (!FindPrincipal(users, id)) return id;
  }
}

void AssignRoleIds(const Users& before, Users& next, const std::function<std::uint64_t()>& random) {
  ForEachSqlRole(next, [&](const std::string& name, bool user, SqlRole& sql) {
    const bool old = user ? before.users.contains(name) : before.roles.contains(name);
    if (sql.id == 0 && !old && !COT_ACCESS_MUTANT(kReusesIds)) sql.id = DrawRoleId(next, random);
  });
}

}  // namespace coterie::access
