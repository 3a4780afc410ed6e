#pragma once

#include <functional>
#include <vector>

#include "node/control/operator_control.h"
#include "service/files/paths.h"

namespace coterie::files {

/// Creates the metadata keyspace too, if this is the first bucket. Without a redundancy the bucket
/// gets three replicas, or one for each node until there are three. Errors: InvalidBucketName,
/// InvalidArgument, BucketAlreadyOwnedByYou, BucketAlreadyExists.
Task<FileStatus> CreateBucket(Service* service, Bucket bucket, bool tree);
/// Aborts its open uploads. Error BucketNotEmpty.
Task<FileStatus> DeleteBucket(Metadata* metadata, const Path* path);
Task<FileStatus> EditBucket(Metadata* metadata, const Path* path,
                            std::function<FileStatus(Bucket&)> edit);
Task<FileResult<std::vector<Bucket>>> ListBuckets(Service* service);
/// Whether the cluster has enough nodes. Error InvalidArgument.
FileStatus CheckRedundancy(const Service& service, const Redundancy& redundancy);

/// Whether the cluster has nodes for more of the default redundancy, of the bucket or of the
/// metadata that it depends on.
bool NeedsGrowth(const Service& service, const Bucket& bucket);
/// Raises both for all buckets. The converter and the control keyspace then add the copies.
Task<FileStatus> GrowBuckets(Service* service, node::OperatorControl* operators);
/// The replicas that every shard of the metadata has now.
std::uint32_t CountMetadataReplicas(const Service& service);

}  // namespace coterie::files
