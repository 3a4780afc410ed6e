#include "access/oidc.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/change.h"

namespace coterie::access {
namespace {

/// Only mapped groups are stored, since directories put users into hundreds.
std::set<std::string> MappedGroups(const OidcSettings& oidc, const OidcClaims& claims) {
  std::set<std::string> mapped;
  for (const std::string& group : claims.groups) {
    if (oidc.group_roles.contains(group)) mapped.insert(group);
  }
  return mapped;
}

std::set<std::string> RolesOfGroups(const OidcSettings& oidc, const ExternalAccount& account) {
  std::set<std::string> roles;
  if (account.issuer != oidc.issuer) return roles;
  for (const std::string& group : account.groups) {
    const auto found = oidc.group_roles.find(group);
    if (found != oidc.group_roles.end()) roles.insert(found->second.begin(), found->second.end());
  }
  return roles;
}

void SyncRolesOf(const OidcSettings& oidc, User& user) {
  for (const std::string& role : std::exchange(user.external.roles, {})) user.roles.erase(role);
  for (const std::string& role : RolesOfGroups(oidc, user.external)) {
    if (user.roles.insert(role).second) user.external.roles.insert(role);
  }
}

bool IsAccountOf(const User& user, const OidcSettings& oidc, const OidcClaims& claims) {
  return user.is_external() && user.external.issuer == oidc.issuer &&
         user.external.subject == claims.subject;
}

/// Users and roles share one namespace in SQL, and some names have a meaning in SQL or Redis.
bool IsFreeUserName(const Users& users, const std::string& name) {
  const bool control = std::ranges::any_of(name, [](unsigned char c) { return c < ' '; });
  return !name.empty() && name.size() <= kNameBytesMax && !control && name != kRoot &&
         name != "default" && name != "public" && name != "none" && !name.starts_with("pg_") &&
         !users.roles.contains(name);
}

}  // namespace

void SetOidcSettings(Users& users, OidcSettings settings) {
  if (settings.issuer != users.oidc.issuer) {
    for (auto& [name, user] : users.users) {
      if (user.is_external()) user.since = users.revision + 1;
    }
  }
  users.oidc = std::move(settings);
  SyncGroupRoles(users);
}

Status MapGroup(Users& users, const std::string& group, const std::string& role) {
  if (!users.oidc.enabled()) {
    return Fail(ErrorCode::kInvalidArgument,
                "No OpenID Connect provider is configured; run `coterie auth oidc enable` first.");
  }
  if (group.empty() || group.size() > kNameBytesMax)
    return Fail(ErrorCode::kInvalidArgument, "A group needs a name of 1 to 256 bytes.");
  if (role != kRoot && !users.roles.contains(role))
    return Fail(ErrorCode::kInvalidArgument, fmt::format("Role '{}' does not exist.", role));
  users.oidc.group_roles[group].insert(role);
  SyncGroupRoles(users);
  return Ok();
}

Status UnmapGroup(Users& users, const std::string& group, const std::string& role) {
  const auto found = users.oidc.group_roles.find(group);
  if (found == users.oidc.group_roles.end() || found->second.erase(role) == 0) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Group '{}' is not mapped to role '{}'.", group, role));
  }
  if (found->second.empty()) users.oidc.group_roles.erase(found);
  SyncGroupRoles(users);
  return Ok();
}

void UnmapRole(Users& users, std::string_view role) {
  const std::string name(role);
  for (auto& [group, roles] : users.oidc.group_roles) roles.erase(name);
  std::erase_if(users.oidc.group_roles, [](const auto& one) { return one.second.empty(); });
  SyncGroupRoles(users);
}

void RenameMappedRole(Users& users, const std::string& from, std::string_view to) {
  for (auto& [group, roles] : users.oidc.group_roles) {
    if (roles.erase(from) > 0) roles.emplace(to);
  }
  for (auto& [name, user] : users.users) {
    if (user.external.roles.erase(from) > 0) user.external.roles.emplace(to);
  }
}

void SyncGroupRoles(Users& users) {
  for (auto& [name, user] : users.users) {
    if (user.is_external()) SyncRolesOf(users.oidc, user);
  }
}

bool NeedsProvisioning(const Users& users, const OidcClaims& claims) {
  // A token that was requested without the scope for groups says nothing about them.
  if (!claims.has_groups_claim) return false;
  const std::set<std::string> groups = MappedGroups(users.oidc, claims);
  const User* const user = users.Find(claims.user);
  if (user == nullptr) return !groups.empty() && IsFreeUserName(users, claims.user);
  if (!IsAccountOf(*user, users.oidc, claims) || claims.issued_s < user->external.issued_s)
    return false;
  return groups != user->external.groups ||
         !std::ranges::includes(user->roles, RolesOfGroups(users.oidc, user->external));
}

void ProvisionExternalUser(Users& users, const OidcClaims& claims) {
  if (!NeedsProvisioning(users, claims)) return;
  const auto [place, added] = users.users.try_emplace(claims.user);
  User& user = place->second;
  if (added) {
    user.since = users.revision + 1;
    user.external = {.issuer = users.oidc.issuer, .subject = claims.subject};
  }
  user.external.groups = MappedGroups(users.oidc, claims);
  user.external.issued_s = claims.issued_s;
  SyncRolesOf(users.oidc, user);
}

Status CheckExternalUser(const Users& users, const OidcClaims& claims) {
  const auto refuse = [](std::string why) {
    return Fail(ErrorCode::kPermissionDenied, std::move(why));
  };
  if (!claims.has_groups_claim)
    return refuse(fmt::format("The token has no claim '{}'.", users.oidc.groups_claim));
  const auto unmapped = [&] {
    return refuse(fmt::format("User '{}' is in no group that is mapped to a role.", claims.user));
  };
  if (MappedGroups(users.oidc, claims).empty()) return unmapped();
  const User* const user = users.Find(claims.user);
  if (user == nullptr)
    return refuse(fmt::format("The user name '{:.256}' is reserved or invalid.", claims.user));
  if (!IsAccountOf(*user, users.oidc, claims)) {
    return refuse(fmt::format("The user name '{}' belongs to {}.", claims.user,
                              user->is_external() ? "another external account" : "a local user"));
  }
  if (user->external.groups.empty()) return unmapped();
  if (user->disabled) return refuse(fmt::format("User '{}' is disabled.", claims.user));
  return Ok();
}

}  // namespace coterie::access
