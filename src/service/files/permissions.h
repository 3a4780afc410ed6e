#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "service/files/paths.h"

// HDFS's permission model for tree buckets.
namespace coterie::files {

inline constexpr std::uint32_t kNewFilePermission = 0644;
inline constexpr std::uint32_t kNewDirectoryPermission = 0755;
/// The most entries whose permissions one recursive delete or rename checks.
inline constexpr std::size_t kCheckedEntriesMax = 100'000;

/// The stored attributes, with defaults for the others. The owner is "" if no user created it.
FileAttributes EffectiveAttributes(const Object& object);
/// Completes the attributes of a file or directory that is about to be stored at `entry`. Without a
/// permission of its own, it gets that of the entry which it replaces, or else of its directory.
void SetNewAttributes(const Entry& entry, Object& object);
/// The same for a missing directory above `path`.
void SetParentAttributes(const Path& path, const Entry& entry, Object& parent);

/// Whether its own permission lets every user read the file, or list the directory.
bool IsWorldReadable(const Object& object);
/// Clears Bucket::world_readable, in the transaction that stores an entry which may not be.
Status NotePrivateEntry(Metadata& metadata, const Bucket& bucket);

/// False: the bucket is flat, or the path has no caller or that of a superuser.
bool PermissionsApply(const Path& path, const Bucket& bucket);
/// `bits` are those of PathAccess.
bool HasPermissionBits(const Caller& caller, const FileAttributes& of, std::uint32_t bits);
/// Whether the caller may list the last of the entry's ancestors.
bool MayListParent(const Caller& caller, const Entry& entry);
/// The error AccessDenied, with an entry in the audit log. Requires: the path has a caller.
std::unexpected<FileError> DenyPathAccess(const Path& path, std::string_view reason);

/// Whether the path's caller has the access that it needs. Errors: AccessDenied, and InvalidRequest
/// beyond kCheckedEntriesMax.
Task<FileStatus> CheckPermissions(Metadata* metadata, const Path* path, const Entry* entry);
/// The same for an open upload to `entry`, which a sticky bit protects as it does a file.
FileStatus CheckUploadPermissions(const Path& path, const Entry& entry, const Object& upload);

}  // namespace coterie::files
