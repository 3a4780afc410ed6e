#pragma once

#include <cstddef>
#include <cstdint>

#include "service/files/paths.h"

// HDFS's permission model for tree buckets.
namespace coterie::files {

inline constexpr std::uint32_t kNewFilePermission = 0644;
inline constexpr std::uint32_t kNewDirectoryPermission = 0755;
/// The most entries whose permissions one recursive delete checks.
inline constexpr std::size_t kCheckedEntriesMax = 100'000;

/// The stored attributes, with defaults for the others. The owner is "" if no user created it.
FileAttributes EffectiveAttributes(const Object& object);
/// Completes the attributes of a file or directory that is about to be stored at `entry`.
void SetNewAttributes(const Entry& entry, Object& object);
/// The same for a missing directory above `path`.
void SetParentAttributes(const Path& path, const Entry& entry, Object& parent);

/// Whether the path's caller has the access that it needs. Errors: AccessDenied, and InvalidRequest
/// beyond kCheckedEntriesMax.
Task<FileStatus> CheckPermissions(Metadata* metadata, const Path* path, const Entry* entry);

}  // namespace coterie::files
