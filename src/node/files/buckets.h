#pragma once

#include <functional>
#include <vector>

#include "node/files/paths.h"

namespace coterie::files {

/// Creates the metadata keyspace too, if this is the first bucket. Without a redundancy the bucket
/// gets three replicas, or one for each node. Errors: InvalidBucketName, InvalidArgument,
/// BucketAlreadyOwnedByYou, BucketAlreadyExists.
Task<FileStatus> CreateBucket(Service* service, Bucket bucket, bool tree);
/// Aborts its open uploads. Error BucketNotEmpty.
Task<FileStatus> DeleteBucket(Metadata* metadata, const Path* path);
Task<FileStatus> EditBucket(Metadata* metadata, const Path* path,
                            std::function<FileStatus(Bucket&)> edit);
Task<FileResult<std::vector<Bucket>>> ListBuckets(Service* service);
/// Whether the cluster has enough nodes. Error InvalidArgument.
FileStatus CheckRedundancy(const Service& service, const Redundancy& redundancy);

}  // namespace coterie::files
