#pragma once

#include <cstdint>

#include "model/files/rows.h"

// Object lock: retention periods and legal holds, which protect versions from deletion.
namespace coterie::files {

/// Error InvalidRequest: the bucket does not have object lock.
FileStatus CheckLockEnabled(const Bucket& bucket);
/// Gives a new version the bucket's default retention, unless it has its own.
void ApplyDefaultRetention(const Bucket& bucket, std::uint64_t now_ms, Object& version);

// `bypass`: the request asks to bypass governance mode, and may do so. Error AccessDenied.

FileStatus CheckDeletable(const Object& version, std::uint64_t now_ms, bool bypass);
FileStatus CheckRetentionChange(const Retention& from, const Retention& to, std::uint64_t now_ms,
                                bool bypass);

}  // namespace coterie::files
