#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "backup/manifest.h"
#include "backup/place.h"
#include "base/status.h"
#include "client/admin_session.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

struct BackupSpec {
  const ClusterChoice& cluster;
  const std::string& dir;                     ///< where it is to be
  const std::string& since;                   ///< of an earlier one; "": it needs none
  const std::vector<std::string>& keyspaces;  ///< none: all, and users and settings
  std::uint64_t bytes_per_second = 0;         ///< at most
  BackupKey key;
  /// If set, these are called around the copy of each keyspace.
  std::function<void(const BackupManifest& manifest, const Json& declared)> before_copy{};
  std::function<void(const BackedUpKeyspace& keyspace)> after_copy{};
  bool archived = false;  ///< the caller archives it, and calls SettleEffects
};

/// Makes a backup, or goes on with one that was cut short there. Errors: kNotEmpty: something else
/// is there; kInvalidArgument; those of nodes and places. What was copied is kept. Keyspaces that
/// stay unreadable are listed in the manifest, and the next call retries them.
Result<BackupManifest> CreateBackup(const BackupSpec& spec, AdminSession& session,
                                    BackupPlaces& places);

/// Error kInvalidArgument: there is no key, although a node encrypts its own files.
Status CheckBackupKey(const std::vector<NodeView>& nodes, const BackupKey& key);

}  // namespace coterie::cli
