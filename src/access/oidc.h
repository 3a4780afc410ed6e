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
  std::string user;
  std::string subject;
  std::set<std::string> groups{};
  bool has_groups_claim = false;
  std::string nonce{};
  std::int64_t issued_s = 0;
  std::int64_t until_s = 0;
};

/// Replaces the provider's settings, including the mapping of groups. A change of the issuer ends
/// the logins of all external users. The default value removes the provider.
void SetOidcSettings(Users& users, OidcSettings settings);

// Both update the members of the group at once. Error kInvalidArgument, which changes nothing.
Status MapGroup(Users& users, const std::string& group, const std::string& role);
Status UnmapGroup(Users& users, const std::string& group, const std::string& role);
/// Removes a role from all groups.
void UnmapRole(Users& users, std::string_view role);
/// Call it when a role is renamed, before its members are.
void RenameMappedRole(Users& users, const std::string& from, std::string_view to);
/// Gives each external user the roles that its groups map to, and withdraws earlier ones.
void SyncGroupRoles(Users& users);

/// Whether ProvisionExternalUser would change anything.
bool NeedsProvisioning(const Users& users, const OidcClaims& claims);
/// Creates the token's user, or updates its groups unless a newer token has set them. It never
/// changes a local user or another account's user, and creates none without a mapped group.
void ProvisionExternalUser(Users& users, const OidcClaims& claims);
/// Whether the token may log in as its user. Error kPermissionDenied, which says why not.
Status CheckExternalUser(const Users& users, const OidcClaims& claims);

}  // namespace coterie::access
