#include "access/oidc.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "access/change.h"

namespace coterie::access {
namespace {

constexpr std::size_t kProvidersMax = 16;
constexpr std::size_t kProviderNameBytesMax = 32;

bool HasMappedGroup(const OidcSettings& oidc, const std::set<std::string>& groups) {
  return std::ranges::any_of(
      groups, [&](const std::string& one) { return oidc.group_roles.contains(one); });
}

/// The account once the token has been seen.
ExternalAccount AfterToken(ExternalAccount account, const OidcSettings& oidc,
                           const OidcClaims& claims) {
  if (claims.issued_s < account.issued_s) return account;
  // A token of the stored second applies again, since one of its groups may be newly mapped. Once
  // one removes a group, that second is closed, so that the other token cannot bring it back.
  const bool closes_second = claims.issued_s != 0 && claims.issued_s == account.issued_s &&
                             !std::ranges::includes(claims.groups, account.groups);
  // Only mapped groups are stored, since directories put users into hundreds.
  account.groups.clear();
  for (const std::string& group : claims.groups) {
    if (oidc.group_roles.contains(group)) account.groups.insert(group);
  }
  account.issued_s = claims.issued_s + (closes_second ? 1 : 0);
  return account;
}

std::set<std::string> RolesOfGroups(const Users& users, const ExternalAccount& account) {
  std::set<std::string> roles;
  const auto* const provider = FindIssuer(users, account.issuer);
  if (provider == nullptr) return roles;
  const auto& mapping = provider->second.group_roles;
  for (const std::string& group : account.groups) {
    const auto found = mapping.find(group);
    if (found != mapping.end()) roles.insert(found->second.begin(), found->second.end());
  }
  return roles;
}

void SyncRolesOf(const Users& users, User& user) {
  for (const std::string& role : std::exchange(user.external.roles, {})) user.roles.erase(role);
  for (const std::string& role : RolesOfGroups(users, user.external)) {
    if (user.roles.insert(role).second) user.external.roles.insert(role);
  }
}

bool IsAccountOf(const User& user, const OidcClaims& claims) {
  return user.is_external() && user.external.subject == claims.subject &&
         user.external.issuer == claims.issuer;
}

void EndLoginsOf(Users& users, const std::string& issuer) {
  for (auto& [name, user] : users.users) {
    if (user.is_external() && user.external.issuer == issuer) user.since = users.revision + 1;
  }
}

/// Users and roles share one namespace in SQL, and some names have a meaning in SQL or Redis.
bool IsFreeUserName(const Users& users, const std::string& name) {
  const bool control = std::ranges::any_of(name, [](unsigned char c) { return c < ' '; });
  return !name.empty() && name.size() <= kNameBytesMax && !control && name != kRoot &&
         name != "default" && name != "public" && name != "none" && !name.starts_with("pg_") &&
         !users.roles.contains(name);
}

bool CreatesUser(const Users& users, const OidcSettings& oidc, const OidcClaims& claims) {
  const auto reserves_name = [&](const auto& other) {
    return other.first != kDefaultProvider && other.second.issuer != claims.issuer &&
           claims.user.starts_with(ExternalUserName(other.first, ""));
  };
  return users.Find(claims.user) == nullptr && HasMappedGroup(oidc, claims.groups) &&
         IsFreeUserName(users, claims.user) && std::ranges::none_of(users.oidc, reserves_name);
}

/// An account that is renamed at the provider gets a second user. That must not undo a block, or
/// what newer tokens have said.
User NewExternalUser(const Users& users, const OidcClaims& claims) {
  User user;
  user.since = users.revision + 1;
  user.external = {.issuer = claims.issuer, .subject = claims.subject};
  for (const auto& [name, other] : users.users) {
    if (!IsAccountOf(other, claims)) continue;
    user.disabled = user.disabled || other.disabled;
    if (other.external.issued_s > user.external.issued_s) user.external = other.external;
  }
  return user;
}

Provisioning NeededFor(const Users& users, const User& user, const OidcSettings& oidc,
                       const OidcClaims& claims) {
  if (!IsAccountOf(user, claims) || claims.issued_s < user.external.issued_s)
    return Provisioning::kNothing;
  const ExternalAccount next = AfterToken(user.external, oidc, claims);
  if (next.groups != user.external.groups ||
      !std::ranges::includes(user.roles, RolesOfGroups(users, next)))
    return Provisioning::kUser;
  return next.issued_s == user.external.issued_s ? Provisioning::kNothing
                                                 : Provisioning::kTokenDate;
}

}  // namespace

const OidcProviders::value_type* FindIssuer(const Users& users, std::string_view issuer) {
  const auto found = std::ranges::find_if(
      users.oidc, [&](const auto& one) { return one.second.issuer == issuer; });
  return found == users.oidc.end() ? nullptr : &*found;
}

Status CheckProviderExists(const Users& users, std::string_view provider) {
  if (users.oidc.contains(provider)) return Ok();
  if (users.oidc.empty()) {
    return Fail(ErrorCode::kInvalidArgument,
                "No OpenID Connect provider is configured; run `coterie auth oidc enable` first.");
  }
  std::string names;
  for (const auto& [name, oidc] : users.oidc) names += (names.empty() ? "" : ", ") + name;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Provider '{:.64}' does not exist. Choose one with --provider: {}.",
                          provider, names));
}

std::string ExternalUserName(std::string_view provider, std::string_view name) {
  return provider == kDefaultProvider ? std::string(name) : fmt::format("{}:{}", provider, name);
}

Status SetProvider(Users& users, const std::string& provider, OidcSettings settings) {
  if (provider.empty() || provider.size() > kProviderNameBytesMax ||
      provider.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos) {
    return Fail(ErrorCode::kInvalidArgument,
                "A provider needs a name of 1 to 32 lowercase letters, digits and hyphens.");
  }
  const auto* const same = FindIssuer(users, settings.issuer);
  if (same != nullptr && same->first != provider) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Provider '{}' already has this issuer. Add clients to it with "
                            "--audience or --device-client-id.",
                            same->first));
  }
  if (!users.oidc.contains(provider) && users.oidc.size() >= kProvidersMax) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("A cluster can have at most {} providers.", kProvidersMax));
  }
  OidcSettings& stored = users.oidc[provider];
  if (stored.issuer != settings.issuer) EndLoginsOf(users, stored.issuer);
  settings.group_roles = std::move(stored.group_roles);
  stored = std::move(settings);
  SyncGroupRoles(users);
  return Ok();
}

void RemoveProvider(Users& users, std::string_view provider) {
  const auto found = users.oidc.find(provider);
  if (found == users.oidc.end()) return;
  EndLoginsOf(users, found->second.issuer);
  users.oidc.erase(found);
  SyncGroupRoles(users);
}

Status MapGroup(Users& users, std::string_view provider, const std::string& group,
                const std::string& role) {
  COT_TRY(CheckProviderExists(users, provider));
  if (group.empty() || group.size() > kNameBytesMax)
    return Fail(ErrorCode::kInvalidArgument, "A group needs a name of 1 to 256 bytes.");
  if (role != kRoot && !users.roles.contains(role))
    return Fail(ErrorCode::kInvalidArgument, fmt::format("Role '{}' does not exist.", role));
  users.oidc.find(provider)->second.group_roles[group].insert(role);
  SyncGroupRoles(users);
  return Ok();
}

Status UnmapGroup(Users& users, std::string_view provider, const std::string& group,
                  const std::string& role) {
  COT_TRY(CheckProviderExists(users, provider));
  auto& mapping = users.oidc.find(provider)->second.group_roles;
  const auto found = mapping.find(group);
  if (found == mapping.end() || found->second.erase(role) == 0) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Group '{}' is not mapped to role '{}'.", group, role));
  }
  if (found->second.empty()) mapping.erase(found);
  SyncGroupRoles(users);
  return Ok();
}

void UnmapRole(Users& users, std::string_view role) {
  const std::string name(role);
  for (auto& [provider, oidc] : users.oidc) {
    for (auto& [group, roles] : oidc.group_roles) roles.erase(name);
    std::erase_if(oidc.group_roles, [](const auto& one) { return one.second.empty(); });
  }
  SyncGroupRoles(users);
}

void RenameMappedRole(Users& users, const std::string& from, std::string_view to) {
  for (auto& [provider, oidc] : users.oidc) {
    for (auto& [group, roles] : oidc.group_roles) {
      if (roles.erase(from) > 0) roles.emplace(to);
    }
  }
  for (auto& [name, user] : users.users) {
    if (user.external.roles.erase(from) > 0) user.external.roles.emplace(to);
  }
}

void SyncGroupRoles(Users& users) {
  for (auto& [name, user] : users.users) {
    if (user.is_external()) SyncRolesOf(users, user);
  }
}

bool IsLockedOut(const Users& users, const User& user) {
  if (user.disabled || !user.is_external()) return user.disabled;
  const auto* const provider = FindIssuer(users, user.external.issuer);
  return provider == nullptr || !HasMappedGroup(provider->second, user.external.groups);
}

Provisioning NeededProvisioning(const Users& users, const OidcClaims& claims) {
  const auto* const provider = FindIssuer(users, claims.issuer);
  if (provider == nullptr) return Provisioning::kNothing;
  const OidcSettings& oidc = provider->second;
  const auto has_other_name = [&](const auto& one) {
    return IsAccountOf(one.second, claims) && one.first != claims.user;
  };
  if (claims.may_hide_profile && std::ranges::any_of(users.users, has_other_name))
    return Provisioning::kNothing;
  const User* const own = users.Find(claims.user);
  if (own != nullptr && IsAccountOf(*own, claims)) return NeededFor(users, *own, oidc, claims);
  if (CreatesUser(users, oidc, claims)) return Provisioning::kUser;
  Provisioning needed = Provisioning::kNothing;
  for (const auto& [name, user] : users.users)
    needed = std::max(needed, NeededFor(users, user, oidc, claims));
  return needed;
}

void UpdateExternalAccount(Users& users, const OidcClaims& claims) {
  const auto* const provider = FindIssuer(users, claims.issuer);
  if (provider == nullptr) return;
  for (auto& [name, user] : users.users) {
    if (!IsAccountOf(user, claims) || claims.issued_s < user.external.issued_s) continue;
    user.external = AfterToken(user.external, provider->second, claims);
    SyncRolesOf(users, user);
  }
}

void ProvisionExternalUser(Users& users, const OidcClaims& claims) {
  const auto* const provider = FindIssuer(users, claims.issuer);
  if (provider != nullptr && CreatesUser(users, provider->second, claims))
    SyncRolesOf(users,
                users.users.emplace(claims.user, NewExternalUser(users, claims)).first->second);
  UpdateExternalAccount(users, claims);
}

Status CheckExternalUser(const Users& users, const OidcClaims& claims) {
  const auto refuse = [](std::string why) {
    return Fail(ErrorCode::kPermissionDenied, std::move(why));
  };
  const auto* const provider = FindIssuer(users, claims.issuer);
  if (provider == nullptr) return refuse("The token's provider was removed.");
  const OidcSettings& oidc = provider->second;
  const auto unmapped = [&] {
    std::string why =
        fmt::format("User '{}' is in no group that is mapped to a role.", claims.user);
    if (!claims.has_groups_claim)
      why += fmt::format(" The token has no claim '{}'.", oidc.groups_claim);
    return refuse(std::move(why));
  };
  if (!HasMappedGroup(oidc, claims.groups)) return unmapped();
  const User* const user = users.Find(claims.user);
  if (user == nullptr)
    return refuse(fmt::format("The user name '{:.256}' is reserved or invalid.", claims.user));
  if (!IsAccountOf(*user, claims)) {
    return refuse(fmt::format("The user name '{}' belongs to {}.", claims.user,
                              user->is_external() ? "another external account" : "a local user"));
  }
  if (!HasMappedGroup(oidc, user->external.groups)) return unmapped();
  if (user->disabled) return refuse(fmt::format("User '{}' is disabled.", claims.user));
  return Ok();
}

}  // namespace coterie::access
