#pragma once

#include <cstdint>

#include "backup/manifest.h"
#include "base/status.h"
#include "client/cluster_nodes.h"

// A restore stores records as they were saved, so a cluster that can still have older nodes must
// not get those of a newer format version. The functions that take a cluster block.
namespace coterie::cli {

/// Error kUnimplemented: this program does not work with a cluster of that active version.
Status CheckSupportedVersion(std::uint32_t active_version);

/// The cluster's active version. Errors: those of CheckSupportedVersion and AskCluster.
Result<std::uint32_t> SupportedVersionOf(const ClusterChoice& cluster);
/// Raises the manifest's `source_version` to that.
Status RecordSourceVersion(const ClusterChoice& cluster, BackupManifest& manifest);

/// Errors: the same; kUnimplemented also if the cluster's active version is below the backup's.
Status CheckSourceVersion(const ClusterChoice& cluster, const BackupManifest& manifest);

}  // namespace coterie::cli
