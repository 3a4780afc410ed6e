#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "service/files/metadata.h"

namespace coterie::files {

struct Caller;

/// What an operation needs in a tree bucket, besides the execute permission on each directory above
/// its path.
struct PathAccess {
  static constexpr std::uint32_t kRead = 4;
  static constexpr std::uint32_t kWrite = 2;
  static constexpr std::uint32_t kExecute = 1;

  std::uint32_t file = 0;       ///< the bits that it needs if the path is a file
  std::uint32_t directory = 0;  ///< the same for a directory
  bool creates = false;
  bool appends = false;  ///< it keeps a file that exists, and so does not change its directory
  bool unlinks = false;
  bool recursive = false;  ///< it also unlinks everything below the path
  bool exports = false;    ///< it moves the path, and everything below it, to another bucket
  bool owner_only = false;
  bool superuser_only = false;
  /// For the parents that it creates; nullopt: that of the last existing directory.
  std::optional<std::uint32_t> parent_permission{};
};

/// A bucket, or a key in it, as a client has named it.
struct Path {
  std::string bucket;
  std::string key{};
  /// Is shown the bucket, and the object if there is one, before anything else happens. Front ends
  /// authorize here, so that it costs no transaction of its own. It may be called several times.
  std::function<FileStatus(const Bucket&, const Object*)> guard{};
  const Caller* caller = nullptr;  ///< null: no permissions are checked
  PathAccess needs{};
};

/// What is stored at a path.
struct Entry {
  Bucket bucket;
  std::string row;  ///< where its current version is or would be; "": a parent is missing
  std::optional<Object> object;
  /// In a tree: the directory with the name of this file, or the file with that of this directory.
  std::optional<Object> namesake;
  /// In a tree: the effective attributes of the existing directories above it, root first.
  std::vector<FileAttributes> ancestors{};

  bool is_tree() const { return !bucket.root().empty(); }
  /// Null: S3's clients see none.
  const Object* visible() const { return object && !object->implicit() ? &*object : nullptr; }
};

/// Requires: the bucket is a tree.
Object RootDirectoryOf(const Bucket& bucket);

/// Errors: NoSuchBucket, and those of the guard.
Task<FileResult<Bucket>> LoadBucket(Metadata* metadata, const Path* path);
/// In a tree a directory's key ends with '/', and "" is the root. With `create_parents` also
/// ParentIsFile and InvalidArgument.
Task<FileResult<Entry>> Locate(Metadata* metadata, const Path* path, bool create_parents);

// The rest is for tree buckets, and finds a directory with or without its '/'. Error
// InvalidRequest: the bucket is flat.

/// Error NoSuchKey.
Task<FileResult<Entry>> Stat(Metadata* metadata, const Path* path);
/// Moves a file or a whole directory. With `replace` it takes the place of a file
/// or an empty directory. Errors: NoSuchKey, PreconditionFailed, KeyIsDirectory, DirectoryNotEmpty.
struct RenameOptions {
  bool replace = false;
  bool create_parents = false;
};
Task<FileStatus> Rename(Metadata* metadata, const Path* from, const Path* to,
                        RenameOptions options);
/// A directory is unlinked at once, and its contents are collected later. Errors: NoSuchKey,
/// DirectoryNotEmpty.
Task<FileStatus> Unlink(Metadata* metadata, const Path* path, bool recursive);
/// Removes the row of a file or directory, with all that is below it.
Status DiscardEntry(Metadata& metadata, std::string_view bucket, std::string row,
                    const Object& object);
Task<Result<bool>> HasRows(Metadata* metadata, std::string prefix);

}  // namespace coterie::files
