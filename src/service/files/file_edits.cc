#include "service/files/file_edits.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "service/files/bucket_placement.h"
#include "service/files/objects.h"
#include "service/files/permissions.h"
#include "service/files/references.h"
#include "service/files/writer.h"

namespace coterie::files {
namespace {

Task<FileResult<Entry>> StatFile(Metadata* metadata, const Path* path) {
  COT_CO_ASSIGN(Entry entry, co_await Stat(metadata, path));
  if (!entry.object->directory().empty()) co_return Refuse(kNoSuchKey, "The path is not a file.");
  co_return entry;
}

/// Stores a file whose list of blobs has changed. `change` distinguishes its new ETag.
Status PutEditedFile(Metadata& metadata, Entry& entry, std::string_view change) {
  Object& file = *entry.object;
  file.set_size(0);
  for (const Blob& blob : file.blobs()) file.set_size(file.size() + blob.size());
  file.clear_upload();
  return PutChangedFile(metadata, entry.row, file, fmt::format(" {} {}", change, file.size()));
}

/// Keeps the first `kept` blobs of the file that was `read`, followed by `tail`.
Task<FileStatus> CommitTruncation(Metadata* metadata, const Path* path, const Object* read,
                                  int kept, const Blob* tail) {
  COT_CO_ASSIGN(Entry entry, co_await StatFile(metadata, path));
  Object& file = *entry.object;
  if (file.sequence() != read->sequence() || file.etag() != read->etag())
    co_return Refuse(kSlowDown, "The file changed while it was being truncated.");
  COT_CO_TRY(co_await CheckBlobPlacement(metadata, &entry.bucket, tail));
  Object removed;
  while (file.blobs_size() > kept)
    removed.mutable_blobs()->AddAllocated(file.mutable_blobs()->ReleaseLast());
  COT_CO_TRY(metadata->Discard(entry.row, removed));
  COT_CO_TRY(co_await CommitBlob(metadata, &(*file.add_blobs() = *tail), kept == 0));
  co_return PutEditedFile(*metadata, entry, "truncated");
}

/// Chunks get the redundancy of the buckets that they are labelled with.
Task<FileStatus> MoveBlobs(Metadata* metadata, const Bucket* to, Object* object,
                           std::size_t* rows) {
  ++*rows;
  for (const Blob& blob : object->blobs()) *rows += ChunksOf(blob).size();
  if (*rows > kMovedRowsMax) {
    co_return Refuse(kInvalidRequest,
                     fmt::format("A rename to another top-level directory moves at most {} entries "
                                 "and chunks. Rename the subdirectories one by one.",
                                 kMovedRowsMax));
  }
  for (Blob& blob : *object->mutable_blobs()) {
    if (!blob.reference().empty()) {
      COT_CO_TRY(metadata->rows.Remove(ReferenceKey(Table::kReferences, blob)));
      COT_CO_TRY(AddReference(*metadata, to->name(), blob));
    }
    if (blob.chunk_bytes() != 0) COT_CO_TRY(co_await LabelBlob(metadata, blob.id(), to->name()));
  }
  co_return FileStatus();
}

}  // namespace

Task<FileStatus> SetAttributes(Metadata* metadata, const Path* path,
                               const FileAttributes* changes) {
  COT_CO_ASSIGN(Entry entry, co_await Stat(metadata, path));
  if (path->key.empty()) {
    entry.bucket.mutable_root_attributes()->MergeFrom(*changes);
    if (!IsWorldReadable(RootDirectoryOf(entry.bucket))) entry.bucket.clear_world_readable();
    co_return metadata->Put(RowKey(Table::kBuckets, path->bucket), entry.bucket);
  }
  entry.object->mutable_attributes()->MergeFrom(*changes);
  if (!IsWorldReadable(*entry.object)) COT_CO_TRY(NotePrivateEntry(*metadata, entry.bucket));
  co_return metadata->Put(entry.row, *entry.object);
}

Task<FileStatus> Concatenate(Metadata* metadata, const Path* path,
                             const std::vector<Path>* sources) {
  COT_CO_ASSIGN(Entry target, co_await StatFile(metadata, path));
  std::string etags;
  for (const Path& named : *sources) {
    if (named.bucket != path->bucket || named.key == path->key)
      co_return Refuse(kInvalidArgument,
                       "A source must be another file in the same top-level directory.");
    COT_CO_ASSIGN(Entry source, co_await StatFile(metadata, &named));
    if (target.object->blobs_size() + source.object->blobs_size() > kPartsMax)
      co_return Refuse({"TooManyParts"}, "The file would have more than 10,000 parts.");
    for (Blob& blob : *source.object->mutable_blobs()) {
      // Embedded bytes get a row of their own, so that the file's row stays small.
      if (blob.id().empty()) COT_CO_TRY(co_await CommitBlob(metadata, &blob, /*embed=*/false));
      if (blob.size() > 0) *target.object->add_blobs() = std::move(blob);
    }
    etags += source.object->etag();
    COT_CO_TRY(metadata->rows.Remove(source.row));
  }
  co_return PutEditedFile(*metadata, target, etags);
}

Task<FileStatus> Truncate(Service* service, const Path* path, std::uint64_t size,
                          const net::RequestMemory* memory) {
  COT_CO_ASSIGN(const Entry entry, co_await Transact<kReadOnly>(service, StatFile, path));
  const Object& file = *entry.object;
  if (size > file.size())
    co_return Refuse(kInvalidArgument, "The file is shorter than the new length.");
  if (size == file.size()) co_return FileStatus();
  int kept = 0;
  std::uint64_t offset = 0;
  while (kept < file.blobs_size() && offset < size && offset + file.blobs(kept).size() <= size)
    offset += file.blobs(kept++).size();
  CopiedBody body(*service, memory, file, offset, size - offset);
  COT_CO_ASSIGN(const Object tail, co_await StoreBody(service, &entry.bucket, &body));
  FileStatus committed =
      co_await Transact(service, CommitTruncation, path, &file, kept, &tail.blobs(0));
  if (!committed) co_await AbandonBlob(service, tail.blobs(0));
  co_return committed;
}

Task<FileStatus> MoveToBucket(Metadata* metadata, const Bucket* from, const Bucket* to,
                              Object* object) {
  if (to->root().empty() || !std::ranges::equal(from->confined_to(), to->confined_to())) {
    co_return Refuse(kInvalidRequest,
                     "A rename to another top-level directory needs a tree bucket that is confined "
                     "to the same data centers.");
  }
  if (to->full()) co_return Refuse(kQuotaExceeded, "The bucket has reached its quota.");
  std::size_t rows = 0;
  COT_CO_TRY(co_await MoveBlobs(metadata, to, object, &rows));
  std::vector<std::string> directories;
  if (!object->directory().empty()) directories.push_back(object->directory());
  while (!directories.empty()) {
    const std::string old_prefix = DirectoryPrefix(from->name(), directories.back());
    const std::string new_prefix = DirectoryPrefix(to->name(), directories.back());
    directories.pop_back();
    for (RowCursor cursor(*metadata, old_prefix);; cursor.Pop()) {
      COT_CO_ASSIGN(const txn::Item* const row, co_await cursor.Peek());
      if (row == nullptr) break;
      COT_CO_ASSIGN(Object child, ParseRow<Object>(row->value()));
      if (!child.directory().empty()) directories.push_back(child.directory());
      COT_CO_TRY(co_await MoveBlobs(metadata, to, &child, &rows));
      COT_CO_TRY(metadata->rows.Remove(row->key()));
      COT_CO_TRY(metadata->Put(new_prefix + row->key().substr(old_prefix.size()), child));
    }
  }
  co_return FileStatus();
}

}  // namespace coterie::files
