#include "access/change.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "access/membership.h"
#include "access/oidc.h"

namespace coterie::access {
namespace {

User* FindUser(Users& users, std::string_view name) {
  const auto found = users.users.find(name);
  return found == users.users.end() ? nullptr : &found->second;
}

std::vector<Grant>* GrantsOf(Users& users, const Holder& holder) {
  if (!holder.role) {
    User* const user = FindUser(users, holder.name);
    return user == nullptr ? nullptr : &user->grants;
  }
  const auto role = users.roles.find(holder.name);
  return role == users.roles.end() ? nullptr : &role->second.grants;
}

Refusal Missing(const Holder& holder) { return holder.role ? Refusal::kNoRole : Refusal::kNoUser; }

auto SameKeys(const Grant& grant) {
  return [&grant](const Grant& one) {
    return one.keyspace == grant.keyspace && one.keys == grant.keys;
  };
}

std::size_t BytesOf(const std::vector<Grant>& grants) {
  std::size_t bytes = 0;
  for (const Grant& grant : grants) {
    bytes += 16 + grant.keyspace.size() + grant.keys.begin.size() + grant.keys.end.size();
  }
  return bytes;
}

std::size_t BytesOf(const std::set<std::string>& names) {
  std::size_t bytes = 0;
  for (const std::string& name : names) bytes += 2 + name.size();
  return bytes;
}

std::size_t LoginBytesOf(const User& user) {
  const ExternalAccount& account = user.external;
  std::size_t bytes = (16 * user.revoked_tokens.size()) + account.issuer.size() +
                      account.subject.size() + BytesOf(account.groups) + BytesOf(account.roles);
  for (const StoredAccessKey& key : user.access_keys)
    bytes += 16 + key.id.size() + key.secret.size();
  return bytes;
}

}  // namespace

std::string_view TextOf(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNone:
      return "";
    case Refusal::kNoRootUser:
      return "There is no user 'root', who could undo it: `coterie user add root`.";
    case Refusal::kNoRootRole:
      return "The user 'root' does not have the role 'root'.";
    case Refusal::kUserExists:
      return "There is a user of that name.";
    case Refusal::kNoUserName:
      return "A user needs a name of 1 to 256 bytes.";
    case Refusal::kNoUser:
      return "There is no user of that name.";
    case Refusal::kRoleExists:
      return "There is a role of that name.";
    case Refusal::kNoRoleName:
      return "A role needs a name of 1 to 256 bytes.";
    case Refusal::kNoRole:
      return "There is no role of that name.";
    case Refusal::kRoleNotGranted:
      return "The user does not have that role.";
    case Refusal::kNotGranted:
      return "There is no such grant of exactly these keys.";
    case Refusal::kBadGrant:
      return "A grant needs keys, and something that may be done with them.";
    case Refusal::kRootNeeded:
      return "While users are asked for, 'root' and its role stay.";
    case Refusal::kTooMuch:
      return "Users, roles and grants may have 1 MiB together.";
    case Refusal::kExternalUser:
      return "This user logs in through the OpenID Connect provider, and cannot have a password.";
  }
  return "";
}

Refusal AddUser(Users& users, std::string_view name, Password password) {
  if (name.empty() || name.size() > kNameBytesMax) return Refusal::kNoUserName;
  if (users.Find(name) != nullptr) return Refusal::kUserExists;
  User user;
  user.password = std::move(password);
  user.since = users.revision + 1;
  users.users.emplace(name, std::move(user));
  return Refusal::kNone;
}

Refusal RemoveUser(Users& users, std::string_view name) {
  if (users.enabled && name == kRoot) return Refusal::kRootNeeded;
  const auto found = users.users.find(name);
  if (found == users.users.end()) return Refusal::kNoUser;
  RemoveMembersOf(users, Principal{.name = name, .user = &found->second}.id());
  users.users.erase(found);
  return Refusal::kNone;
}

Refusal SetPassword(Users& users, std::string_view name, Password password) {
  User* const user = FindUser(users, name);
  if (user == nullptr) return Refusal::kNoUser;
  if (user->is_external()) return Refusal::kExternalUser;
  user->password = std::move(password);
  user->any_password = false;
  user->revoked_tokens.clear();  // `since` now ends them
  user->since = users.revision + 1;
  return Refusal::kNone;
}

Refusal GrantRole(Users& users, std::string_view name, std::string_view role) {
  User* const user = FindUser(users, name);
  if (user == nullptr) return Refusal::kNoUser;
  if (role != kRoot && !users.roles.contains(role)) return Refusal::kNoRole;
  user->roles.emplace(role);
  user->external.roles.erase(std::string(role));  // it no longer depends on a group
  return Refusal::kNone;
}

Refusal RevokeRole(Users& users, std::string_view name, std::string_view role) {
  if (users.enabled && name == kRoot && role == kRoot) return Refusal::kRootNeeded;
  User* const user = FindUser(users, name);
  if (user == nullptr) return Refusal::kNoUser;
  const auto has = user->roles.find(role);
  if (has == user->roles.end()) return Refusal::kRoleNotGranted;
  if (const auto found = users.roles.find(role); found != users.roles.end())
    user->sql.admin_of.erase(Principal{.name = role, .role = &found->second}.id());
  user->external.roles.erase(*has);
  user->roles.erase(has);
  return Refusal::kNone;
}

Refusal AddRole(Users& users, std::string_view name) {
  if (name.empty() || name.size() > kNameBytesMax) return Refusal::kNoRoleName;
  return users.roles.emplace(name, Role{}).second ? Refusal::kNone : Refusal::kRoleExists;
}

Refusal RemoveRole(Users& users, std::string_view name) {
  if (users.enabled && name == kRoot) return Refusal::kRootNeeded;
  const auto found = users.roles.find(name);
  if (found == users.roles.end()) return Refusal::kNoRole;
  UnmapRole(users, name);
  RemoveMembersOf(users, Principal{.name = name, .role = &found->second}.id());
  users.roles.erase(found);
  for (auto& [user_name, user] : users.users) {
    const auto has = user.roles.find(name);
    if (has != user.roles.end()) user.roles.erase(has);
  }
  return Refusal::kNone;
}

Refusal AddGrant(Users& users, const Holder& holder, Grant grant, bool alone) {
  std::vector<Grant>* const grants = GrantsOf(users, holder);
  if (grants == nullptr) return Missing(holder);
  if (grant.keys.empty() || grant.access == 0 || grant.keyspace.empty()) return Refusal::kBadGrant;
  const auto same = std::ranges::find_if(*grants, SameKeys(grant));
  if (same != grants->end()) {
    same->access = alone ? grant.access : same->access | grant.access;
    return Refusal::kNone;
  }
  const auto place =
      std::ranges::upper_bound(*grants, std::tie(grant.keyspace, grant.keys), {},
                               [](const Grant& one) { return std::tie(one.keyspace, one.keys); });
  grants->insert(place, std::move(grant));
  return Refusal::kNone;
}

Refusal RemoveGrant(Users& users, const Holder& holder, const Grant& grant) {
  std::vector<Grant>* const grants = GrantsOf(users, holder);
  if (grants == nullptr) return Missing(holder);
  const auto same = std::ranges::find_if(*grants, SameKeys(grant));
  if (same == grants->end() || (same->access & grant.access) == 0) return Refusal::kNotGranted;
  same->access &= static_cast<std::uint8_t>(~grant.access);
  if (same->access == 0) grants->erase(same);
  return Refusal::kNone;
}

Refusal Enable(Users& users, std::string secret) {
  if (users.enabled) return Refusal::kNone;
  const User* const root = users.Find(kRoot);
  if (root == nullptr) return Refusal::kNoRootUser;
  if (!root->roles.contains(kRoot)) return Refusal::kNoRootRole;
  users.enabled = true;
  users.secret = std::move(secret);
  return Refusal::kNone;
}

Refusal Disable(Users& users) {
  users.enabled = false;
  return Refusal::kNone;
}

Refusal Check(const Users& users) {
  std::size_t bytes = 0;
  for (const auto& [name, user] : users.users) {
    bytes += 64 + name.size() + user.password.salt.size() + 64 * user.password.keys.size() +
             user.redis_rules.size() + BytesOf(user.grants) + LoginBytesOf(user);
    for (const std::string& role : user.roles) bytes += role.size();
  }
  for (const auto& [name, role] : users.roles) bytes += 16 + name.size() + BytesOf(role.grants);
  for (const Principal& one : AllPrincipals(users))
    bytes += sizeof(RoleId) * (one.sql().member_of.size() + one.sql().admin_of.size());
  for (const auto& [name, record] : users.databases) bytes += name.size() + record.size();
  for (const auto& [name, oidc] : users.oidc) {
    for (const auto& [group, roles] : oidc.group_roles) bytes += group.size() + BytesOf(roles);
  }
  return bytes > kBytesMax ? Refusal::kTooMuch : Refusal::kNone;
}

}  // namespace coterie::access
