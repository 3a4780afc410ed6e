#pragma once

#include <optional>
#include <string>

#include "access/users.h"
#include "backup/manifest.h"
#include "base/status.h"
#include "client/cluster_nodes.h"

// What a cluster has beside its keyspaces, in a backup and back: users with their roles and grants;
// what its operators have told all nodes, quotas and revoked certificates among it. All block.
namespace coterie::cli {

/// Into `manifest`, as it is now. Passwords, from which others can be guessed at leisure, only if
/// that is sealed. What this user may not read is left out, and said. Errors: as AskCluster.
Status CopyCluster(const ClusterChoice& cluster, BackupManifest& manifest);

/// The cluster's users, as `manifest` would store them. Errors: as AskCluster.
Result<Json> CopyUsersFor(const ClusterChoice& cluster, BackupManifest& manifest);

/// "3 users and 1 role, without passwords; 4 settings"; "": it has none of that.
std::string ClusterText(const BackupManifest& manifest);

/// The users in `saved`, which is a manifest's `users`; none if that is null. Error kDamagedBackup.
Result<access::Users> SavedUsers(const Json& saved);
/// The cluster's users, without passwords. nullopt: this user may not read them. Errors: as
/// AskCluster.
Result<std::optional<access::Users>> CurrentUsers(const ClusterChoice& cluster);
/// Errors: as AskCluster.
Result<bool> HasAuthentication(const ClusterChoice& cluster);

/// Revokes the certificates that the backup's cluster had revoked. Errors: as AskCluster.
Status RestoreRevocations(const ClusterChoice& cluster, const BackupManifest& manifest);
/// The other settings, in the place of what the cluster was told before. Returns, in lines for
/// people, what came back, and what did not and why. Errors: as AskCluster; kNotFound: the backup
/// has none.
Result<std::string> RestoreSettings(const ClusterChoice& cluster, const BackupManifest& manifest);

}  // namespace coterie::cli
