#include "service/files/objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/files/checksum.h"
#include "model/files/object_lock.h"
#include "service/files/bucket_placement.h"
#include "service/files/notifications.h"

#include "base/coding.h"
#include "service/files/permissions.h"

namespace coterie::files {
namespace {

/// Among the rows of the versions table. `version` "": the newest of those.
Task<FileResult<std::optional<Object>>> FindNoncurrent(Metadata* metadata, std::string prefix,
                                                       std::string version) {
  RowCursor cursor(*metadata, version == "null" ? prefix : prefix + version);
  for (;; cursor.Pop()) {
    COT_CO_ASSIGN(const txn::Item* const row, co_await cursor.Peek());
    if (row == nullptr) co_return std::nullopt;
    COT_CO_ASSIGN(Object object, ParseRow<Object>(row->value()));
    if (version.empty() || VersionOf(object) == version) co_return object;
  }
}

/// As FindVersion, but a missing one is no error.
Task<FileResult<Entry>> LocateVersion(Metadata* metadata, const Path* path, std::string version) {
  const Path unguarded{path->bucket, path->key};
  COT_CO_ASSIGN(Entry entry, co_await Locate(metadata, &unguarded, false));
  if (entry.visible() == nullptr || (!version.empty() && VersionOf(*entry.object) != version))
    entry.object.reset();
  if (!entry.object && entry.bucket.versioning() != Bucket::UNVERSIONED) {
    const std::string prefix = KeyPrefix(Table::kVersions, path->bucket, path->key);
    COT_CO_ASSIGN(entry.object, co_await FindNoncurrent(metadata, prefix, std::move(version)));
    if (entry.object) entry.row = prefix + SequenceId(entry.object->sequence());
  }
  FileStatus guarded;
  if (path->guard) guarded = path->guard(entry.bucket, entry.visible());
  // A guard may report a missing key, which a closed directory must not reveal.
  if (guarded || guarded.error().code == kNoSuchKey)
    COT_CO_TRY(co_await CheckPermissions(metadata, path, &entry));
  COT_CO_TRY(guarded);
  co_return entry;
}

/// Makes room for a newer version, and returns the greatest sequence number so far.
Task<FileResult<std::uint64_t>> RetireCurrent(Metadata* metadata, const Entry* entry,
                                              std::string prefix) {
  const bool keeps_null = entry->bucket.versioning() == Bucket::ENABLED;
  std::optional<Object> newest = entry->object;
  if (newest && !newest->versioned() && !keeps_null) {
    COT_CO_TRY(metadata->Discard(entry->row, *newest));
    co_return newest->sequence();
  }
  if (entry->bucket.versioning() == Bucket::UNVERSIONED) co_return 0;
  if (newest) {
    COT_CO_TRY(metadata->rows.Remove(entry->row));
    COT_CO_TRY(metadata->Put(prefix + SequenceId(newest->sequence()), *newest));
  } else {
    COT_CO_ASSIGN(newest, co_await FindNoncurrent(metadata, prefix, ""));
  }
  if (!keeps_null) {
    COT_CO_ASSIGN(const auto null, co_await FindNoncurrent(metadata, prefix, "null"));
    if (null) COT_CO_TRY(metadata->Discard(prefix + SequenceId(null->sequence()), *null));
  }
  co_return newest ? newest->sequence() : 0;
}

/// After the newest version is removed, the one before it becomes current.
Task<FileStatus> PromoteNewest(Metadata* metadata, const Path* path) {
  const Path unguarded{path->bucket, path->key};
  COT_CO_ASSIGN(const Entry newest, co_await LocateVersion(metadata, &unguarded, ""));
  const std::string current = DirectoryPrefix(path->bucket, "") + path->key;
  if (!newest.object || newest.object->delete_marker() || newest.row == current)
    co_return FileStatus();
  COT_CO_TRY(metadata->rows.Remove(newest.row));
  co_return metadata->Put(current, *newest.object);
}

}  // namespace

Task<FileResult<Entry>> FindVersion(Metadata* metadata, const Path* path, std::string version) {
  COT_CO_ASSIGN(Entry entry, co_await LocateVersion(metadata, path, version));
  if (entry.object) co_return entry;
  co_return version.empty()
      ? NoSuchKey()
      : Refuse({"NoSuchVersion", 404}, "The specified version does not exist.");
}

Task<FileResult<Entry>> CheckWrite(Metadata* metadata, const Write* write, bool create_parents) {
  COT_CO_ASSIGN(Entry entry, co_await Locate(metadata, &write->path, create_parents));
  if (entry.bucket.full()) co_return Refuse(kQuotaExceeded, "The bucket has reached its quota.");
  if (entry.is_tree()) COT_CO_TRY(CheckPath(write->path.key));
  if (entry.namesake || write->path.key.empty())
    co_return Refuse(kIsDirectory, "A file and a directory cannot have the same name.");
  if (write->append && (!entry.is_tree() || write->path.key.ends_with('/'))) {
    co_return Refuse(kInvalidRequest, "Only a file in a tree bucket can be appended to.");
  }
  if (write->append && entry.object && entry.object->blobs_size() >= kPartsMax) {
    co_return Refuse({"TooManyParts"}, "The file has 10,000 parts. Copy it to append more.");
  }
  if (write->attributes.has_retention() || write->attributes.has_legal_hold())
    COT_CO_TRY(CheckLockEnabled(entry.bucket));
  if (write->condition) COT_CO_TRY(write->condition(entry.visible()));
  co_return entry;
}

Task<FileResult<Object>> Install(Metadata* metadata, const Entry* entry, std::string key,
                                 Object object, std::string_view event) {
  if (entry->is_tree() && key.ends_with('/')) {
    if (object.size() > 0)
      co_return Refuse(
          kIsDirectory,
          "In a tree bucket a key that ends with '/' is a directory, and has no content.");
    object.set_directory(entry->object ? entry->object->directory() : metadata->service.NewId());
  }
  SetNewAttributes(*entry, object);
  if (!IsWorldReadable(object)) COT_CO_TRY(NotePrivateEntry(*metadata, entry->bucket));
  const std::string prefix = KeyPrefix(Table::kVersions, entry->bucket.name(), key);
  COT_CO_ASSIGN(const std::uint64_t last, co_await RetireCurrent(metadata, entry, prefix));
  // The random digits keep a version from getting the ID of one that was deleted a moment ago.
  object.set_sequence(std::max(last + 1, metadata->now_ms << 20) +
                      metadata->service.world().random().Below(1u << 20));
  object.set_versioned(entry->bucket.versioning() == Bucket::ENABLED);
  object.set_modified_ms(metadata->now_ms);
  ApplyDefaultRetention(entry->bucket, metadata->now_ms, object);
  COT_CO_TRY(RecordEvent(*metadata, entry->bucket, key, object, event));
  COT_CO_TRY(metadata->Put(
      object.delete_marker() ? prefix + SequenceId(object.sequence()) : entry->row, object));
  co_return object;
}

Status PutChangedFile(Metadata& metadata, std::string row, Object& file, std::string_view change) {
  const std::string history = file.etag() + std::string(change);
  file.set_etag(fmt::format("{}-{}", Hex(ChecksumOf("md5", history)), file.blobs_size()));
  file.set_modified_ms(metadata.now_ms);
  file.clear_checksum_algorithm();
  if (file.has_attributes()) file.mutable_attributes()->clear_modified_ms();
  return metadata.Put(std::move(row), file);
}

Task<FileResult<Object>> CommitWrite(Metadata* metadata, const Write* write, const Object* stored) {
  COT_CO_ASSIGN(const Entry entry, co_await CheckWrite(metadata, write, true));
  const bool extends = write->append && entry.object;
  Object object = extends ? *entry.object : write->attributes;
  if (extends && stored->size() == 0) co_return object;
  COT_CO_TRY(co_await CheckBlobPlacement(metadata, &entry.bucket, &stored->blobs(0)));
  object.MergeFrom(*stored);
  COT_CO_TRY(co_await CommitBlob(metadata, &*object.mutable_blobs()->rbegin(), !extends));
  if (!extends)
    co_return co_await Install(metadata, &entry, write->path.key, std::move(object), write->event);
  object.set_size(entry.object->size() + stored->size());
  object.set_etag(entry.object->etag());  // MergeFrom has replaced it
  COT_CO_TRY(PutChangedFile(*metadata, entry.row, object, stored->etag()));
  co_return object;
}

Task<FileResult<Object>> PutObject(Service* service, const Write* write, Body* body) {
  Entry checked;
  if (body->size.value_or(UINT64_MAX) > kInlineBytesMax) {
    COT_CO_ASSIGN(checked, co_await Transact<kReadOnly>(service, CheckWrite, write, false));
  }
  COT_CO_ASSIGN(Object stored, co_await StoreBody(service, &checked.bucket, body));
  FileResult<Object> committed = co_await Transact(service, CommitWrite, write, &stored);
  // A small object usually needs one transaction, so the bucket was not read beforehand.
  if (!committed && committed.error().code == kNeedsChunks) {
    COT_CO_ASSIGN(checked, co_await Transact<kReadOnly>(service, CheckWrite, write, false));
    CopiedBody held(*service, body->memory, stored, 0, stored.size());
    COT_CO_ASSIGN(const Object chunked, co_await StoreBody(service, &checked.bucket, &held));
    *stored.mutable_blobs() = chunked.blobs();
    committed = co_await Transact(service, CommitWrite, write, &stored);
  }
  if (!committed) co_await AbandonBlob(service, stored.blobs(0));
  co_return committed;
}

Task<FileResult<std::optional<Object>>> DeleteObject(Metadata* metadata, const Path* path,
                                                     std::string version, DeleteOptions options) {
  metadata->rows.AllowWhenFull("");
  if (path->key.empty()) co_return Refuse(kInvalidArgument, "The key is empty.");
  Task<FileResult<Entry>> finding =
      version.empty() ? Locate(metadata, path, false) : LocateVersion(metadata, path, version);
  COT_CO_ASSIGN(Entry entry, co_await std::move(finding));
  if (options.condition) COT_CO_TRY(options.condition(entry.visible()));
  std::string event =
      options.by_lifecycle ? "s3:LifecycleExpiration:Delete" : "s3:ObjectRemoved:Delete";
  const bool versioned = entry.bucket.versioning() != Bucket::UNVERSIONED;
  if (versioned && version.empty()) {
    Object marker;
    marker.set_delete_marker(true);
    marker.set_owner(entry.bucket.owner());
    event += "MarkerCreated";
    COT_CO_ASSIGN(marker, co_await Install(metadata, &entry, path->key, marker, event));
    co_return marker;
  }
  if (!entry.object) co_return std::nullopt;
  COT_CO_TRY(CheckDeletable(*entry.object, metadata->now_ms, options.bypass_governance));
  COT_CO_TRY(RecordEvent(*metadata, entry.bucket, path->key, *entry.object, event));
  COT_CO_TRY(metadata->Discard(entry.row, *entry.object));
  if (versioned) COT_CO_TRY(co_await PromoteNewest(metadata, path));
  if (entry.object->directory().empty()) co_return entry.object;
  // As in a flat bucket, the keys below it stay.
  COT_CO_ASSIGN(
      const bool needed,
      co_await HasRows(metadata, DirectoryPrefix(path->bucket, entry.object->directory())));
  entry.object->set_implicit(true);
  if (needed) COT_CO_TRY(metadata->Put(entry.row, *entry.object));
  co_return entry.object;
}

Task<FileResult<Object>> EditObject(Metadata* metadata, const Path* path, std::string version,
                                    ObjectEdit edit) {
  COT_CO_ASSIGN(Entry entry, co_await FindVersion(metadata, path, std::move(version)));
  if (entry.object->delete_marker()) co_return NoSuchKey();
  COT_CO_TRY(edit(entry.bucket, *entry.object));
  COT_CO_TRY(metadata->Put(entry.row, *entry.object));
  co_return std::move(*entry.object);
}

}  // namespace coterie::files
