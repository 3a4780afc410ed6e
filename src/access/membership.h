#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "access/users.h"

namespace coterie::access {

/// A user or a role, which SQL does not tell apart. It points into a Users.
struct Principal {
  std::string_view name;
  const User* user = nullptr;  ///< exactly one of the two is set
  const Role* role = nullptr;

  RoleId id() const;
  const SqlRole& sql() const { return user != nullptr ? user->sql : role->sql; }
  const std::vector<Grant>& grants() const { return user != nullptr ? user->grants : role->grants; }
  bool is_root() const { return user != nullptr && user->roles.contains(kRoot); }
};

/// Users first, each kind by name.
std::vector<Principal> AllPrincipals(const Users& users);
/// A user hides a role of the same name.
std::optional<Principal> FindPrincipal(const Users& users, std::string_view name);
std::optional<Principal> FindPrincipal(const Users& users, RoleId id);

/// The ids of the roles and users that it is a direct member of, without the role `root`.
std::set<RoleId> DirectRolesOf(const Users& users, const Principal& member);

enum class Follow : std::uint8_t {
  kAll,
  kInherited,  ///< not the memberships of anybody with kNoInherit
};
/// The same, directly or through others. They may include ids that no principal has.
std::set<RoleId> RolesOf(const Users& users, const Principal& member, Follow follow);

// Both require that `member` is the name of a principal.

void AddMembership(Users& users, std::string_view member, RoleId role);
/// With its admin option.
void RemoveMembership(Users& users, std::string_view member, RoleId role);
/// Null: there is no such principal.
SqlRole* MutableSqlRole(Users& users, std::string_view name);

/// Turns a role into a disabled user with the same id, grants and members. Requires: the role
/// exists, and no user has its name.
void ConvertToUser(Users& users, std::string_view role);
/// Keeps its id, and ends a user's logins. Requires: `from` exists, and `to` does not.
void RenamePrincipal(Users& users, std::string_view from, std::string_view to);
/// Removes all memberships in `id`.
void RemoveMembersOf(Users& users, RoleId id);

/// An id that no principal has, made from random numbers.
RoleId DrawRoleId(const Users& users, const std::function<std::uint64_t()>& random);
/// Gives an id to each principal of `next` that has none and is not in `before`.
void AssignRoleIds(const Users& before, Users& next, const std::function<std::uint64_t()>& random);

}  // namespace coterie::access
