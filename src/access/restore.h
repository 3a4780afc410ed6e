#pragma once

#include <string>
#include <vector>

#include "access/change.h"
#include "access/users.h"

namespace coterie::access {

/// What came of Restore.
struct Restored {
  std::vector<std::string> users;  ///< that are there again
  std::vector<std::string> roles;
  std::vector<std::string> kept;  ///< users and roles that were there, and stay as they are
  /// "ann: ops": a role that a restored user had and does not get, as it allows something else
  /// here.
  std::vector<std::string> withheld;
  std::vector<std::string> skipped_access_keys;  ///< whose IDs were in use
  bool enabled = false;                          ///< users are asked for
};

/// Adds to `users` those users and roles of a backup whose names it does not have. Nobody may do
/// more by a role than when the backup was made. If users were asked for then, they are from now
/// on, provided that `root` has a password to log in with: nobody is locked out. `secret`: as of
/// Enable.
Restored Restore(Users& users, const Users& copy, std::string secret);

/// What of `users` a backup may have that anybody reads: without passwords, if `passwords` is
/// false; never with the secret that signs tokens, or with masks of access keys.
Users CopyFor(const Users& users, bool passwords);

}  // namespace coterie::access
