#pragma once

#include "service/files/service.h"

namespace coterie::files {

// One node at a time runs these, but it is safe if several do.

/// Empties the directories that were unlinked.
Task<FileStatus> EmptyTrash(Service* service);
/// Removes the references of deleted objects to shared blobs.
Task<FileStatus> ReleaseReferences(Service* service);
/// Removes the rows of the blobs that are due. Each node then removes its files (repairer.h).
Task<FileStatus> CollectBlobs(Service* service);
/// Applies the lifecycle rules and quotas of all buckets.
Task<FileStatus> EnforceBucketRules(Service* service);

}  // namespace coterie::files
