#pragma once

#include <string>

#include "backup/manifest.h"
#include "base/status.h"
#include "client/cluster_nodes.h"

// What a cluster has beside its keyspaces, in a backup and back: users with their roles and grants;
// what its operators have told all nodes, quotas and revoked certificates among it. All block.
namespace coterie::cli {

/// Into `manifest`, as it is now. Passwords, from which others can be guessed at leisure, only if
/// that is sealed. What this user may not read is left out, and said. Errors: as AskCluster.
Status CopyCluster(const ClusterChoice& cluster, BackupManifest& manifest);

/// "3 users and 1 role, without passwords; 4 settings"; "": it has none of that.
std::string ClusterText(const BackupManifest& manifest);

// Both answer, in lines for people, what came back, and what did not and why. Errors: as
// AskCluster; kNotFound: the backup has none.

/// Adds those who are not there; who is there stays as it is.
Result<std::string> RestoreUsers(const ClusterChoice& cluster, const BackupManifest& manifest);
/// In the place of what the cluster was told before.
Result<std::string> RestoreSettings(const ClusterChoice& cluster, const BackupManifest& manifest);

}  // namespace coterie::cli
