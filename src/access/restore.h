#pragma once

#include <string>
#include <vector>

#include "access/change.h"
#include "access/users.h"
#include "base/status.h"

namespace coterie::access {

struct RestoreOptions {
  /// The whole cluster is restored, so each user, role and provider becomes as in the backup.
  bool everything = false;
  /// Permits what is otherwise refused: with `everything`, to remove those that the backup lacks;
  /// without it, to replace those that only share a name with one of the backup.
  bool replace = false;
  /// The backup is of this cluster, where a name with another id was given out again on purpose.
  bool same_cluster = false;
  std::string caller{};  ///< "": authentication is disabled
};

/// What came of Restore.
struct Restored {
  std::vector<std::string> users;  ///< that are there again
  std::vector<std::string> roles;
  std::vector<std::string> kept;      ///< users and roles that were there, and stay as they are
  std::vector<std::string> replaced;  ///< those that were there, and are now as in the backup
  std::vector<std::string> removed;
  /// "ann: ops": a role that a user had and does not get, as it allows something else here.
  std::vector<std::string> withheld;
  std::vector<std::string> skipped_access_keys;  ///< whose IDs were in use
  std::vector<std::string> with_saved_keys;      ///< users who take the backup's access keys
  bool enabled = false;                          ///< users are asked for
  /// Who can go on with the restore if it has ended or changed the caller's login; else "".
  std::string administrator;
};

/// Gives `users` the users and roles of a backup, with their ids. Nobody may do more by a role than
/// when the backup was made, and a user who has a password keeps it. If the backup had
/// authentication, it is enabled with `secret`. Error kInvalidArgument, which changes nothing: no
/// administrator could log in, or it needs `options.replace`.
Result<Restored> Restore(Users& users, const Users& copy, std::string secret,
                         const RestoreOptions& options = {});

/// The users and roles that have the name of one in `copy`, but another id. SQL databases of the
/// backup do not know them.
std::vector<std::string> NamesWithOtherIds(const Users& users, const Users& copy);

/// What of `users` a backup may have that anybody reads: without passwords, if `passwords` is
/// false; never with the secret that signs tokens, or with masks of access keys.
Users CopyFor(const Users& users, bool passwords);

}  // namespace coterie::access
