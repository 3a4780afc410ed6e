#pragma once

#include <string>
#include <string_view>

#include "service/files/metadata.h"

// A bucket's bytes can be confined to data centers, and its rows can be led in one.
namespace coterie::files {

/// A transaction's refusal to keep bytes of a confined bucket in a row. PutObject then stores them
/// in a chunk, so a client sees it only if the bucket is replaced meanwhile.
inline constexpr Code kNeedsChunks{"OperationAborted", 409};

/// Both take the text that keyspace/placement_rules.h does. Error InvalidArgument.
FileStatus SetConfinedTo(Bucket& bucket, std::string_view text);
FileStatus SetLeadersIn(Bucket& bucket, std::string_view text);
std::string ConfinedToText(const Bucket& bucket);

/// Whether the cluster has the version, the data centers and the nodes for the bucket's placement
/// and redundancy. Errors: InvalidArgument, ServiceUnavailable.
FileStatus CheckBucketPlacement(const Service& service, const Bucket& bucket);

/// Has the bucket's row and those of its objects led where it says, or if it says nothing, like
/// other rows. It sends no request if that is so already. Error ServiceUnavailable.
Task<FileStatus> PlaceBucketRows(Service* service, Bucket bucket);

/// Whether the bucket may have a blob that was stored outside the transaction. Errors:
/// kNeedsChunks; ServiceUnavailable, it was stored for an earlier bucket of that name.
Task<FileStatus> CheckBlobPlacement(Metadata* metadata, const Bucket* bucket, const Blob* blob);

}  // namespace coterie::files
