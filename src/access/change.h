#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "access/users.h"

namespace coterie::access {

/// Why a change of users is refused. The order of what is looked at first is etcd's.
enum class Refusal : std::uint8_t {
  kNone,  ///< it is made, or was so already
  kNoRootUser,
  kNoRootRole,  ///< the user `root` does not have the role
  kUserExists,
  kNoUserName,
  kNoUser,
  kRoleExists,
  kNoRoleName,
  kNoRole,
  kRoleNotGranted,
  kNotGranted,    ///< there is no such grant
  kBadGrant,      ///< of no keys, or of nothing
  kRootNeeded,    ///< while users are asked for, `root` stays, with its role
  kTooMuch,       ///< all of it together is over kBytesMax
  kExternalUser,  ///< a user of the OpenID Connect provider has no password
};
/// For people.
std::string_view TextOf(Refusal refusal);

/// Of names, grants and passwords together: every change of the cluster map writes them.
inline constexpr std::size_t kBytesMax = 1u << 20;
inline constexpr std::size_t kNameBytesMax = 256;

// Each changes `users`, or refuses and changes nothing. The revision stays: whoever puts the result
// in force gives it the next one.

Refusal AddUser(Users& users, std::string_view name, Password password);
Refusal RemoveUser(Users& users, std::string_view name);
/// In the place of all that it had.
Refusal SetPassword(Users& users, std::string_view name, Password password);
Refusal GrantRole(Users& users, std::string_view user, std::string_view role);
Refusal RevokeRole(Users& users, std::string_view user, std::string_view role);
Refusal AddRole(Users& users, std::string_view name);
Refusal RemoveRole(Users& users, std::string_view name);

/// Whose grants are changed.
struct Holder {
  bool role = false;
  std::string name;
};
/// Adds the grant's access to what the holder has of exactly these keys; `alone`: in its place, as
/// etcd does.
Refusal AddGrant(Users& users, const Holder& holder, Grant grant, bool alone = false);
/// Takes that access away from a grant of exactly these keys.
Refusal RemoveGrant(Users& users, const Holder& holder, const Grant& grant);

/// From now on users are asked for. Tokens that were signed before, with another secret, are void.
Refusal Enable(Users& users, std::string secret);
Refusal Disable(Users& users);
inline constexpr std::uint32_t kKeptMin = 10;       // seconds
inline constexpr std::uint32_t kKeptMax = 604'800;  // a week

/// Whether it may become a cluster's.
Refusal Check(const Users& users);

}  // namespace coterie::access
