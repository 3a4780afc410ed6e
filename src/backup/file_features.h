#pragma once

#include "backup/restore.h"
#include "base/feature.h"
#include "model/files/rows.h"

// A restore refuses files that an older node of the cluster would damage or leave unprotected.
// The checks block, and fail with kUnimplemented.
namespace coterie::cli {

Result<bool> ClusterHasFeature(const RestoreSpec& spec, Feature feature);
/// It waits briefly, since the nodes of a new cluster have yet to report their versions.
Status AwaitClusterFeature(const RestoreSpec& spec, Feature feature, const std::string& reason);

Status CheckBucketFeatures(const RestoreSpec& spec, const files::Bucket& bucket);
/// For a whole keyspace, which need not be that of the files.
Status CheckFileFeatures(const RestoreSpec& spec, OpenBackup& backup, const BackedUpKeyspace& from);

}  // namespace coterie::cli
