#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "backup/manifest.h"
#include "base/status.h"
#include "client/cluster_nodes.h"

// What has changed in a cluster since its backup, apart from the contents of its keyspaces.
namespace coterie::cli {

/// Whether the archive of a whole cluster should cover this keyspace of the cluster map.
bool BelongsInArchive(const Json& declared);

class ClusterChanges {
 public:
  /// `cluster` outlives it.
  explicit ClusterChanges(const ClusterChoice& cluster) : cluster_(cluster) {}

  /// Notes dropped keyspaces in `manifest`. If `whole`, it also stores the newest users and
  /// settings. Returns the cluster's keyspaces. Blocks. Errors: those of the nodes.
  Result<std::vector<Json>> Record(BackupManifest& manifest, bool whole, std::uint64_t now_ms);

  /// Adds the present users to the history of `manifest`, if that has users. Nodes before version
  /// 13 cannot say whether they have changed, so unless `copies`, it then does nothing. `now_ms`
  /// reads the clock. Blocks. Errors: those of the nodes.
  Status RecordUsers(BackupManifest& manifest, bool copies,
                     const std::function<std::uint64_t()>& now_ms);

 private:
  const ClusterChoice& cluster_;
  std::uint64_t users_version_ = 0;  // of the last state in the history; 0: not known
  std::int64_t seen_version_ = 0;    // of the cluster map
  std::int64_t copied_version_ = 0;  // at which users and settings were read
};

}  // namespace coterie::cli
