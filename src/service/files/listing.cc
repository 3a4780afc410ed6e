#include "service/files/listing.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/prefix_end.h"
#include "service/files/caller.h"
#include "service/files/permissions.h"

namespace coterie::files {
namespace {

Result<Listed> ParseListed(std::string key, const txn::Item& row) {
  Listed listed{std::move(key)};
  COT_ASSIGN(listed.object, ParseRow<Object>(row.value()));
  listed.object.mutable_blobs()->DeleteSubrange(0, listed.object.blobs_size());
  return listed;
}

/// Reserves for one more entry of a page. False: the page is to end before it. The first entry
/// always fits, so that a listing makes progress.
bool ReserveListed(const ListRequest& request, const Listing& page, std::size_t key_bytes,
                   std::size_t object_bytes) {
  // A response escapes the key, and is copied twice while it is built.
  constexpr std::size_t kListedBytes = 1024;
  constexpr std::size_t kKeyCopies = 6;
  if (request.memory == nullptr) return true;
  const std::size_t bytes = kListedBytes + (kKeyCopies * key_bytes) + object_bytes;
  if (!page.entries.empty() || !page.prefixes.empty()) return request.memory->TryGrow(bytes);
  request.memory->Resize(bytes);
  return true;
}

/// A directory on the way to the prefix is only passed, and the others are read.
bool MayEnter(const Caller& caller, const Listed& directory, std::string_view prefix) {
  const bool passed =
      prefix.starts_with(directory.key) && prefix.substr(directory.key.size()).contains('/');
  return HasPermissionBits(caller, EffectiveAttributes(directory.object),
                           PathAccess::kExecute | (passed ? 0 : PathAccess::kRead));
}

/// An ETag is a digest of the bytes, with which a client could test guesses of them. The substitute
/// has the form of a multipart ETag, which clients do not take for an MD5.
void HideDigest(const Caller& caller, Object& file) {
  if (file.directory().empty() &&
      !HasPermissionBits(caller, EffectiveAttributes(file), PathAccess::kRead))
    file.set_etag(fmt::format("{:016x}{:016x}-1", file.sequence(), file.size()));
}

std::unexpected<FileError> DenyListing(const Path& path, const std::string& directory) {
  return DenyPathAccess({.bucket = path.bucket, .key = directory, .caller = path.caller},
                        "this user may not list the directory");
}

/// Uploads are stored by their keys and not in their directories, so each is looked up.
Task<FileResult<bool>> MaySeeUpload(Metadata* metadata, const Path* listed, const Listed* upload) {
  const Path path{listed->bucket, upload->key};
  COT_CO_ASSIGN(const Entry entry, co_await Locate(metadata, &path, false));
  co_return MayListParent(*listed->caller, entry);
}

/// The keys of one table of a bucket. A directory's row ends with '/', so a walk of a tree in depth
/// gives the same order as a flat bucket has.
class KeyCursor {
 public:
  KeyCursor(Metadata& metadata, const Bucket& bucket, Table table, const ListRequest& request)
      : metadata_(metadata),
        bucket_(bucket.name()),
        prefix_(request.path.key),
        tree_(table == Table::kObjects && !bucket.root().empty()),
        depth_max_(request.depth_max),
        caller_(tree_ && PermissionsApply(request.path, bucket) ? request.path.caller : nullptr) {
    Descend(tree_ ? DirectoryPrefix(bucket_, bucket.root()) : BucketPrefix(table, bucket_), "",
            request.delimiter.empty() ? request.limit + 2 : RowCursor::kPageRowsMin);
  }

  /// Only moves forward.
  void SkipTo(const std::string& key) {
    from_ = std::max(from_, key);
    if (next_ && next_->key < from_) next_.reset();
    while (!levels_.empty() && from_ > levels_.back().path &&
           !from_.starts_with(levels_.back().path))
      levels_.pop_back();
    if (levels_.empty() || from_ < levels_.back().path) return;
    std::string_view rest = std::string_view(from_).substr(levels_.back().path.size());
    if (tree_ && rest.contains('/')) rest = rest.substr(0, rest.find('/') + 1);
    levels_.back().rows.SkipTo(levels_.back().row_prefix + std::string(rest));
  }

  /// Empty at the end. The caller takes the entry by resetting it.
  Task<Result<std::optional<Listed>*>> Peek() {
    while (!next_ && !levels_.empty()) {
      Level& level = levels_.back();
      COT_CO_ASSIGN(const txn::Item* const row, co_await level.rows.Peek());
      if (row == nullptr) {
        levels_.pop_back();
        continue;
      }
      level.rows.Pop();
      // The ID of a version or upload follows a null character.
      COT_CO_ASSIGN(next_,
                    ParseListed(level.path + (row->key().c_str() + level.row_prefix.size()), *row));
      const bool hidden = next_->object.implicit();
      if (caller_ != nullptr) HideDigest(*caller_, next_->object);
      if (tree_ && !next_->object.directory().empty() &&
          std::cmp_less_equal(std::ranges::count(next_->key, '/'), depth_max_)) {
        next_->closed = caller_ != nullptr && !MayEnter(*caller_, *next_, prefix_);
        if (next_->closed) break;
        Descend(DirectoryPrefix(bucket_, next_->object.directory()), next_->key,
                RowCursor::kPageRowsMin);
      }
      if (hidden) next_.reset();
    }
    co_return &next_;
  }

 private:
  struct Level {
    RowCursor rows;
    std::string row_prefix;
    std::string path;
  };

  void Descend(const std::string& row_prefix, const std::string& path, std::uint32_t first_page) {
    const std::string end =
        PrefixEnd(row_prefix + (prefix_.starts_with(path) ? prefix_.substr(path.size()) : ""));
    levels_.push_back({RowCursor(metadata_, row_prefix, end, first_page), row_prefix, path});
    SkipTo(prefix_);
  }

  Metadata& metadata_;
  const std::string bucket_;
  const std::string prefix_;
  const bool tree_;
  const std::size_t depth_max_;
  const Caller* const caller_;  // null: no permissions bind it
  std::vector<Level> levels_;
  std::string from_;
  std::optional<Listed> next_;
};

/// The least key of all cursors; of equal keys, that of the first cursor.
Task<Result<std::optional<Listed>>> TakeLeast(std::vector<KeyCursor>* cursors) {
  std::optional<Listed>* least = nullptr;
  for (KeyCursor& cursor : *cursors) {
    COT_CO_ASSIGN(std::optional<Listed>* const next, co_await cursor.Peek());
    if (*next && (least == nullptr || (*next)->key < (*least)->key)) least = next;
  }
  co_return least == nullptr ? std::nullopt : std::exchange(*least, std::nullopt);
}

/// The same, without the uploads that the caller may not see.
Task<FileResult<std::optional<Listed>>> TakeVisible(Metadata* metadata, const ListRequest* request,
                                                    const Bucket* bucket,
                                                    std::vector<KeyCursor>* cursors) {
  for (;;) {
    COT_CO_ASSIGN(std::optional<Listed> next, co_await TakeLeast(cursors));
    if (!next || request->table != Table::kUploads || !PermissionsApply(request->path, *bucket))
      co_return next;
    const std::string& owner = next->object.owner();
    if (!owner.empty() && owner == request->path.caller->user()) co_return next;
    const FileResult<bool> visible = co_await MaySeeUpload(metadata, &request->path, &*next);
    if (!visible && visible.error().cause) co_return std::unexpected(visible.error());
    if (visible.value_or(false)) co_return next;
  }
}

}  // namespace

Task<FileResult<Listing>> List(Metadata* metadata, const ListRequest* request) {
  Listing listing;
  COT_CO_ASSIGN(listing.bucket, co_await LoadBucket(metadata, &request->path));
  if (PermissionsApply(request->path, listing.bucket) &&
      !MayEnter(*request->path.caller, {"", RootDirectoryOf(listing.bucket)}, request->path.key))
    co_return DenyListing(request->path, "");
  std::vector<KeyCursor> cursors;
  if (request->table != Table::kUploads)
    cursors.emplace_back(*metadata, listing.bucket, Table::kObjects, *request);
  if (request->table != Table::kObjects)
    cursors.emplace_back(*metadata, listing.bucket, request->table, *request);
  std::string after_id = request->after_id;
  for (KeyCursor& cursor : cursors)
    cursor.SkipTo(request->after_key + (after_id.empty() ? "\1" : ""));
  for (std::string previous; request->limit > 0;) {
    COT_CO_ASSIGN(std::optional<Listed> next,
                  co_await TakeVisible(metadata, request, &listing.bucket, &cursors));
    if (!next) break;
    const Object& object = next->object;
    std::string id = request->table == Table::kUploads    ? object.upload()
                     : request->table == Table::kVersions ? SequenceId(object.sequence())
                                                          : "";
    next->latest = previous != next->key;
    previous = next->key;
    const std::size_t cut = request->delimiter.empty()
                                ? std::string::npos
                                : next->key.find(request->delimiter, request->path.key.size());
    const bool is_full = listing.entries.size() + listing.prefixes.size() == request->limit;
    if (next->closed && cut == std::string::npos && !is_full)
      co_return DenyListing(request->path, next->key);
    if (cut != std::string::npos) {
      next->key.resize(cut + request->delimiter.size());
      id.clear();
      for (KeyCursor& cursor : cursors) cursor.SkipTo(PrefixEnd(next->key));
    }
    if (next->key < request->after_key) continue;
    if (next->key == request->after_key && id <= after_id) {
      if (after_id == "null" && !object.versioned()) after_id = id;
      continue;
    }
    listing.truncated =
        is_full || !ReserveListed(*request, listing, next->key.size(), object.ByteSizeLong());
    if (listing.truncated) break;
    listing.last_key = next->key;
    listing.last_id = std::move(id);
    if (cut == std::string::npos) {
      listing.entries.push_back(std::move(*next));
    } else {
      listing.prefixes.push_back(std::move(next->key));
    }
  }
  COT_ASSERT(listing.entries.size() + listing.prefixes.size() <= request->limit);
  co_return listing;
}

Task<FileResult<Listing>> ListDirectory(Metadata* metadata, const ListRequest* request) {
  COT_CO_ASSIGN(Entry entry, co_await Stat(metadata, &request->path));
  Listing listing{std::move(entry.bucket)};
  if (entry.object->directory().empty()) {
    listing.entries.push_back({"", std::move(*entry.object)});
    co_return listing;
  }
  const std::string prefix = DirectoryPrefix(request->path.bucket, entry.object->directory());
  std::string after = prefix + request->after_key;
  if (!request->after_key.empty()) {
    COT_CO_ASSIGN(const auto directory, co_await metadata->rows.Get(after + '/'));
    if (directory) after += '/';
  }
  for (RowCursor cursor(*metadata, after + '\0', PrefixEnd(prefix), request->limit + 1);;
       cursor.Pop()) {
    COT_CO_ASSIGN(const txn::Item* const row, co_await cursor.Peek());
    listing.truncated = row != nullptr;
    if (row == nullptr || listing.entries.size() == request->limit) co_return listing;
    COT_CO_ASSIGN(Listed next, ParseListed(row->key().substr(prefix.size()), *row));
    if (!ReserveListed(*request, listing, next.key.size(), next.object.ByteSizeLong()))
      co_return listing;
    listing.last_key = next.key;
    listing.entries.push_back(std::move(next));
  }
}

Task<FileStatus> VisitListing(Service* service, ListRequest request,
                              std::function<Task<FileStatus>(const Listed*)> visit) {
  request.limit = std::min(request.limit, PageRowsMax());
  for (;;) {
    COT_CO_ASSIGN(Listing listing, co_await Transact<kReadOnly>(service, List, &request));
    for (const Listed& entry : listing.entries) COT_CO_TRY(co_await visit(&entry));
    if (!listing.truncated) co_return FileStatus();
    request.after_key = std::move(listing.last_key);
    request.after_id = std::move(listing.last_id);
    co_await runtime::Yield(service->world().executor());
  }
}

}  // namespace coterie::files
