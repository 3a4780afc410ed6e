#pragma once

#include <string>
#include <vector>

#include "backup/manifest.h"
#include "base/status.h"
#include "client/cluster_nodes.h"

// The first step of a restore, after which the cluster protects the data as its source did.
// Everything here blocks.
namespace coterie::cli {

struct AccessRestore {
  const ClusterChoice& cluster;
  const BackupManifest& manifest;
  const Json* users = nullptr;  ///< the manifest's, or their archived state; null: not restored
  std::vector<const BackedUpKeyspace*> keyspaces{};  ///< those of which any data is restored
  bool in_place = true;  ///< they are restored whole, under their own names
  bool uses_archive = false;
  /// The operator's word, which counts only if the backup does not record it.
  bool source_had_no_auth = false;
  // As in access::RestoreOptions.
  bool everything = false;
  bool replace = false;
};

/// Changes nothing. Returns whether RestoreUsers would change the access of the cluster's present
/// clients. Errors: kInvalidArgument if the data would be less protected than it was, or if the
/// users cannot be restored; those of AskCluster.
Result<bool> CheckAccessRestore(const AccessRestore& restore);

/// Returns once every node enforces the restored users, with lines for the operator. If that ends
/// this process's login, it continues as an administrator. Requires: `restore.users`.
Result<std::string> RestoreUsers(const AccessRestore& restore);

/// RestoreUsers leaves the owner, the ACL and the CONNECT grants of an existing keyspace alone.
/// This gives `keyspace` those of `users`, and returns once every node enforces them. Call it with
/// `narrow`, which keeps only what both allow, before clients can see restored data, and without
/// once the earlier data is gone.
Status RestoreDatabaseAccess(const ClusterChoice& cluster, const Json& users,
                             const std::string& keyspace, bool narrow);
/// After a database was restored in place without the users: the grants on its tables that a backup
/// from before their migration has among its `users`, which may be null.
Status RestoreOldTableGrants(const ClusterChoice& cluster, const Json& users,
                             const std::string& keyspace);

}  // namespace coterie::cli
