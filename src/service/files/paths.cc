#include "service/files/paths.h"

#include <utility>

#include "base/text.h"
#include "service/files/file_edits.h"
#include "service/files/permissions.h"
#include "storage/chunks/mutants.h"

namespace coterie::files {
namespace {

std::string NamesakeOf(const std::string& row) {
  return row.ends_with('/') ? row.substr(0, row.size() - 1) : row + '/';
}

Task<FileStatus> WalkTree(Metadata* metadata, const Path* path, bool create_parents, Entry* entry) {
  std::string_view key = path->key;
  entry->row.clear();
  entry->object.reset();
  if (const FileStatus valid = CheckPath(key); !valid)
    co_return create_parents ? valid : FileStatus();
  entry->object = RootDirectoryOf(entry->bucket);
  while (!key.empty()) {
    if (!entry->object && !create_parents) {
      *entry = {.bucket = std::move(entry->bucket), .ancestors = std::move(entry->ancestors)};
      break;
    }
    if (entry->namesake) co_return Refuse(kNotDirectory, "A parent of this path is a file.");
    if (!entry->object) {
      Object& parent = entry->object.emplace();
      parent.set_directory(metadata->service.NewId());
      parent.set_implicit(true);
      parent.set_modified_ms(metadata->now_ms);
      SetParentAttributes(*path, *entry, parent);
      COT_CO_TRY(metadata->Put(entry->row, parent));
    } else {
      entry->ancestors.push_back(EffectiveAttributes(*entry->object));
    }
    const char* const suffix = key.contains('/') ? "/" : "";
    entry->row = DirectoryPrefix(entry->bucket.name(), entry->object->directory())
                     .append(text::Cut(key, '/')) +
                 suffix;
    std::vector keys{entry->row, NamesakeOf(entry->row)};
    COT_CO_ASSIGN(const auto rows, co_await metadata->rows.GetMany(std::move(keys)));
    COT_CO_ASSIGN(entry->object, ParseRow<Object>(rows[0]));
    COT_CO_ASSIGN(entry->namesake, ParseRow<Object>(rows[1]));
  }
  co_return FileStatus();
}

Task<FileStatus> CheckNoChildren(Metadata* metadata, const Entry* entry) {
  if (entry->object->directory().empty()) co_return FileStatus();
  COT_CO_ASSIGN(const bool any,
                co_await HasRows(
                    metadata, DirectoryPrefix(entry->bucket.name(), entry->object->directory())));
  if (any) co_return Refuse(kNotEmpty, "The directory is not empty.");
  co_return FileStatus();
}

Task<FileStatus> PutAlone(Metadata* metadata, std::string row, Object object) {
  co_return metadata->Put(std::move(row), object);
}

}  // namespace

Object RootDirectoryOf(const Bucket& bucket) {
  Object root;
  root.set_directory(bucket.root());
  root.set_modified_ms(bucket.created_ms());
  *root.mutable_attributes() = bucket.root_attributes();
  return root;
}

Task<FileResult<Bucket>> LoadBucket(Metadata* metadata, const Path* path) {
  COT_CO_ASSIGN(auto bucket, co_await metadata->Get<Bucket>(RowKey(Table::kBuckets, path->bucket)));
  if (!bucket) co_return NoSuchBucket();
  if (path->guard) COT_CO_TRY(path->guard(*bucket, nullptr));
  co_return std::move(*bucket);
}

Task<FileResult<Entry>> Locate(Metadata* metadata, const Path* path, bool create_parents) {
  COT_CO_TRY(CheckKey(path->key));
  // Most buckets are flat, and then one round trip is enough.
  Entry entry{.row = DirectoryPrefix(path->bucket, "") + path->key};
  std::vector keys{RowKey(Table::kBuckets, path->bucket), entry.row};
  COT_CO_ASSIGN(const auto rows, co_await metadata->rows.GetMany(std::move(keys)));
  if (!rows[0]) co_return NoSuchBucket();
  COT_CO_ASSIGN(entry.bucket, ParseRow<Bucket>(*rows[0]));
  COT_CO_ASSIGN(entry.object, ParseRow<Object>(rows[1]));
  FileStatus walked;
  if (entry.is_tree()) walked = co_await WalkTree(metadata, path, create_parents, &entry);
  if (path->guard) COT_CO_TRY(path->guard(entry.bucket, walked ? entry.visible() : nullptr));
  if (entry.is_tree() && (walked || !walked.error().cause))
    COT_CO_TRY(co_await CheckPermissions(metadata, path, &entry));
  COT_CO_TRY(walked);
  co_return entry;
}

Task<FileResult<Entry>> Stat(Metadata* metadata, const Path* path) {
  COT_CO_ASSIGN(Entry entry, co_await Locate(metadata, path, false));
  if (!entry.is_tree())
    co_return Refuse(kInvalidRequest,
                     "This operation needs a tree bucket, and the bucket is flat.");
  if (entry.namesake && !path->key.ends_with('/')) {
    entry.row += '/';
    std::swap(entry.object, entry.namesake);
  }
  if (!entry.object) co_return NoSuchKey();
  co_return entry;
}

Task<Result<bool>> HasRows(Metadata* metadata, std::string prefix) {
  RowCursor cursor(*metadata, prefix);
  COT_CO_ASSIGN(const txn::Item* const first, co_await cursor.Peek());
  co_return first != nullptr;
}

Status DiscardEntry(Metadata& metadata, std::string_view bucket, std::string row,
                    const Object& object) {
  if (!object.directory().empty())
    COT_TRY(metadata.rows.Put(RowKey(Table::kTrash, object.directory()), std::string(bucket)));
  return metadata.Discard(std::move(row), object);
}

Task<FileStatus> Unlink(Metadata* metadata, const Path* path, bool recursive) {
  metadata->rows.AllowWhenFull("");
  COT_CO_ASSIGN(const Entry entry, co_await Stat(metadata, path));
  if (path->key.empty())
    co_return Refuse(kInvalidArgument, "The root of a bucket cannot be removed.");
  if (!recursive) COT_CO_TRY(co_await CheckNoChildren(metadata, &entry));
  co_return DiscardEntry(*metadata, path->bucket, entry.row, *entry.object);
}

// Both paths are read from the root in one serializable transaction, so no two renames form a
// cycle.
Task<FileStatus> Rename(Metadata* metadata, const Path* from, const Path* to,
                        RenameOptions options) {
  const bool within = from->bucket == to->bucket;
  Path origin = *from;
  origin.needs = {.unlinks = true, .exports = !within};
  COT_CO_ASSIGN(Entry source, co_await Stat(metadata, &origin));
  const bool is_directory = !source.object->directory().empty();
  const auto spelled = [is_directory](const std::string& key) {
    return key.ends_with('/') == is_directory ? key : NamesakeOf(key);
  };
  const PathAccess arrives{.creates = true, .unlinks = options.replace};
  const Path target{to->bucket, spelled(to->key), to->guard, to->caller, arrives};
  const bool same = within && target.key == spelled(from->key);
  if (from->key.empty() || to->key.empty() || target.key.empty() ||
      (within && is_directory && !same && target.key.starts_with(spelled(from->key)))) {
    co_return Refuse(kInvalidArgument,
                     "A path cannot be moved into itself, or to or from a bucket's root.");
  }
  COT_CO_ASSIGN(const Entry there, co_await Locate(metadata, &target, options.create_parents));
  if (same) co_return FileStatus();
  if (there.row.empty())
    co_return Refuse(kNoSuchKey, "The parent of the destination does not exist.");
  if (there.namesake)
    co_return Refuse(kIsDirectory, "A file and a directory cannot replace each other.");
  if (there.object) {
    if (!options.replace) co_return Refuse(kPreconditionFailed, "The destination exists.");
    COT_CO_TRY(co_await CheckNoChildren(metadata, &there));
    COT_CO_TRY(metadata->Discard(there.row, *there.object));
  }
  if (!within) {
    COT_CO_TRY(co_await MoveToBucket(metadata, &source.bucket, &there.bucket, &*source.object));
    if (!source.bucket.world_readable()) COT_CO_TRY(NotePrivateEntry(*metadata, there.bucket));
  }
  if (COT_FILES_MUTANT(kRenameInTwoSteps))
    COT_CO_TRY(co_await Transact(&metadata->service, PutAlone, there.row, *source.object));
  COT_CO_TRY(metadata->rows.Remove(source.row));
  co_return metadata->Put(there.row, *source.object);
}

}  // namespace coterie::files
