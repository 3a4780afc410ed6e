#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "service/files/paths.h"

// Changes to the entries of tree buckets that a file system has and S3 lacks.
namespace coterie::files {

/// The most entries and chunks that one rename moves to another bucket.
inline constexpr std::size_t kMovedRowsMax = 10'000;

/// Merges `changes` into the attributes of a file or directory. Error NoSuchKey.
Task<FileStatus> SetAttributes(Metadata* metadata, const Path* path, const FileAttributes* changes);
/// Appends the sources, which are in its bucket, to a file and removes them. No bytes move. Errors:
/// NoSuchKey, InvalidArgument, TooManyParts.
Task<FileStatus> Concatenate(Metadata* metadata, const Path* path,
                             const std::vector<Path>* sources);
/// Rewrites only the blob in which the file is to end. Errors: NoSuchKey, InvalidArgument, and
/// SlowDown if the file changes meanwhile.
Task<FileStatus> Truncate(Service* service, const Path* path, std::uint64_t size,
                          const net::RequestMemory* memory);
/// Gives the blobs of `object` and all entries below it to another bucket. The caller moves the
/// object's own row. Errors: InvalidRequest, QuotaExceeded.
Task<FileStatus> MoveToBucket(Metadata* metadata, const Bucket* from, const Bucket* to,
                              Object* object);

}  // namespace coterie::files
