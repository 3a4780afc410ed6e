#pragma once

#include <functional>
#include <optional>
#include <string>

#include "service/files/paths.h"
#include "service/files/writer.h"

namespace coterie::files {

/// Is shown the object that a request would replace or delete; null: there is none. It may be
/// empty.
using Precondition = std::function<FileStatus(const Object*)>;

/// The entry has that version, which may be a delete marker, and its row. `version` "": the newest.
/// Errors: NoSuchKey, NoSuchVersion.
Task<FileResult<Entry>> FindVersion(Metadata* metadata, const Path* path, std::string version);

struct Write {
  Path path;
  Object attributes{};  ///< its headers, tags, owner and ACL
  Precondition condition{};
  bool append = false;                              ///< only in tree buckets
  std::string_view event = "s3:ObjectCreated:Put";  ///< its name in notifications
};
/// Stores the body, and then makes it visible in one transaction. Errors: those of Locate,
/// StoreBody and the condition; QuotaExceeded, KeyIsDirectory, TooManyParts.
Task<FileResult<Object>> PutObject(Service* service, const Write* write, Body* body);
/// That transaction. `stored` is as from StoreBody.
Task<FileResult<Object>> CommitWrite(Metadata* metadata, const Write* write, const Object* stored);
/// Whether the write would be accepted now.
Task<FileResult<Entry>> CheckWrite(Metadata* metadata, const Write* write, bool create_parents);
/// Makes `object`, whose blobs are committed, the newest version at `entry`.
Task<FileResult<Object>> Install(Metadata* metadata, const Entry* entry, std::string key,
                                 Object object, std::string_view event);
/// Stores a file whose blobs and size have changed in place. Its new ETag derives from the old one
/// and from `change`.
Status PutChangedFile(Metadata& metadata, std::string row, Object& file, std::string_view change);

struct DeleteOptions {
  Precondition condition{};
  bool bypass_governance = false;  ///< the caller has checked the permission
  bool by_lifecycle = false;
};
/// Returns the version that it removed, or the delete marker that it wrote; nullopt: neither.
Task<FileResult<std::optional<Object>>> DeleteObject(Metadata* metadata, const Path* path,
                                                     std::string version, DeleteOptions options);

using ObjectEdit = std::function<FileStatus(const Bucket&, Object&)>;
/// Changes the attributes of a version in place.
Task<FileResult<Object>> EditObject(Metadata* metadata, const Path* path, std::string version,
                                    ObjectEdit edit);

}  // namespace coterie::files
