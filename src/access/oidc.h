#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "access/users.h"
#include "base/status.h"

// The users of an OpenID Connect provider, and the roles that their groups map to.
namespace coterie::access {

/// What a verified token says about its holder. Dates are seconds since 1970.
struct OidcClaims {
  std::string issuer;
  std::string user;
  std::string subject;
  std::set<std::string> groups{};
  bool has_groups_claim = false;
  std::string nonce{};
  std::int64_t issued_s = 0;
  std::int64_t until_s = 0;
  /// It has neither a name nor groups, as a person's token for another client may. It counts only
  /// for an account whose only user is named after its subject.
  bool may_hide_profile = false;
};

/// The name and settings of the provider with this issuer; null: none.
const OidcProviders::value_type* FindIssuer(const Users& users, std::string_view issuer);
/// Error kInvalidArgument.
Status CheckProviderExists(const Users& users, std::string_view provider);
/// "provider:name", except for the default provider, so that each has its own user names.
std::string ExternalUserName(std::string_view provider, std::string_view name);

/// Adds a provider, or replaces its settings and keeps its mapped groups. A change of the issuer
/// ends its users' logins. Error kInvalidArgument, which changes nothing.
Status SetProvider(Users& users, const std::string& provider, OidcSettings settings);
/// Also ends its users' logins. Does nothing if there is no such provider.
void RemoveProvider(Users& users, std::string_view provider);

// Both update the members of the group at once. Error kInvalidArgument, which changes nothing.
Status MapGroup(Users& users, std::string_view provider, const std::string& group,
                const std::string& role);
Status UnmapGroup(Users& users, std::string_view provider, const std::string& group,
                  const std::string& role);
/// Removes a role from all groups.
void UnmapRole(Users& users, std::string_view role);
/// Call it when a role is renamed, before its members are.
void RenameMappedRole(Users& users, const std::string& from, std::string_view to);
/// Gives each external user the roles that its groups map to, and withdraws earlier ones.
void SyncGroupRoles(Users& users);

/// Whether no credential of the user is valid: it is disabled, or external and in no mapped group.
bool IsLockedOut(const Users& users, const User& user);

/// What ProvisionExternalUser would change.
enum class Provisioning : std::uint8_t { kNothing, kTokenDate, kUser };
Provisioning NeededProvisioning(const Users& users, const OidcClaims& claims);
/// Updates the groups of every user of the token's account, unless a newer token has set them.
void UpdateExternalAccount(Users& users, const OidcClaims& claims);
/// The same, after creating the token's user if it has a mapped group and its name is free.
void ProvisionExternalUser(Users& users, const OidcClaims& claims);
/// Whether the token may log in as its user. Error kPermissionDenied, which says why not.
Status CheckExternalUser(const Users& users, const OidcClaims& claims);

}  // namespace coterie::access
