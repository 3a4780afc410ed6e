#include "service/files/permissions.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "service/files/caller.h"

namespace coterie::files {
namespace {

constexpr std::uint32_t kStickyBit = 01000;
constexpr std::uint32_t kAllPermissionBits = 7;
constexpr std::uint32_t kListingBits = PathAccess::kRead | PathAccess::kExecute;
/// Multiplies the bits of one class into those of the owner, the group and the others.
constexpr std::uint32_t kEveryClass = 0111;
constexpr char kDefaultGroup[] = "coterie";

/// Of an entry that stores no permission. Grants alone decide about it.
std::uint32_t OpenPermissionOf(const Object& object) {
  return object.directory().empty() ? 0666 : 0777;
}

/// Defaults are not stored, so that an entry which nobody has restricted needs no attributes.
void InheritAttributes(const FileAttributes& directory, std::uint32_t permission, Object& object) {
  if (directory.group() != kDefaultGroup) object.mutable_attributes()->set_group(directory.group());
  if (permission != OpenPermissionOf(object))
    object.mutable_attributes()->set_permission(permission);
}

std::uint32_t ReadingBitsOf(const Object& object) {
  return object.directory().empty() ? PathAccess::kRead : kListingBits;
}

bool OwnsEntry(const Caller& caller, const FileAttributes& of) {
  return !of.owner().empty() && of.owner() == caller.user();
}

bool StickyBitForbids(const Caller& caller, const FileAttributes& parent, const Object& child) {
  return (parent.permission() & kStickyBit) != 0 && !OwnsEntry(caller, parent) &&
         !OwnsEntry(caller, EffectiveAttributes(child));
}

/// `target` null: nothing has that name.
FileStatus CheckPathAccess(const Path& path, const Entry& entry, const Object* target) {
  const Caller& caller = *path.caller;
  const PathAccess& needs = path.needs;
  for (const FileAttributes& ancestor : entry.ancestors) {
    if (!HasPermissionBits(caller, ancestor, PathAccess::kExecute))
      return DenyPathAccess(path, "every directory above it must be executable");
  }
  if (needs.superuser_only)
    return DenyPathAccess(path, "only an administrator of the bucket may do this");
  const bool is_directory = target != nullptr && !target->directory().empty();
  const bool unlinks = needs.unlinks && target != nullptr;
  const bool creates = needs.creates && (target == nullptr || !(is_directory || needs.appends));
  if (!entry.ancestors.empty() && (unlinks || creates)) {
    if (!HasPermissionBits(caller, entry.ancestors.back(), PathAccess::kWrite))
      return DenyPathAccess(path, "its directory is not writable");
    if (unlinks && StickyBitForbids(caller, entry.ancestors.back(), *target))
      return DenyPathAccess(path, "its directory has the sticky bit");
  }
  if (target == nullptr) return {};
  const FileAttributes own = EffectiveAttributes(*target);
  if (needs.owner_only && !OwnsEntry(caller, own))
    return DenyPathAccess(path, "only its owner may do this");
  std::uint32_t bits = is_directory ? needs.directory : needs.file;
  if (needs.exports) bits |= ReadingBitsOf(*target);
  if (HasPermissionBits(caller, own, bits)) return {};
  return DenyPathAccess(path, fmt::format("it has the permission {:o}", own.permission()));
}

/// As in HDFS, a delete needs all bits on each directory that is not empty. A move to another
/// bucket needs what a copy would, because the caller may be a superuser there.
Task<FileStatus> CheckSubtreeAccess(Metadata* metadata, const Path* path, const Object* top) {
  std::vector<std::pair<std::string, FileAttributes>> pending;
  pending.emplace_back(top->directory(), EffectiveAttributes(*top));
  for (std::size_t entries = 0; !pending.empty();) {
    RowCursor cursor(*metadata, DirectoryPrefix(path->bucket, pending.back().first));
    const FileAttributes parent = std::move(pending.back().second);
    pending.pop_back();
    const bool may_empty = HasPermissionBits(*path->caller, parent, kAllPermissionBits);
    for (;; cursor.Pop()) {
      COT_CO_ASSIGN(const txn::Item* const row, co_await cursor.Peek());
      if (row == nullptr) break;
      COT_CO_ASSIGN(const Object child, ParseRow<Object>(row->value()));
      if (path->needs.recursive && (!may_empty || StickyBitForbids(*path->caller, parent, child)))
        co_return DenyPathAccess(*path, "it has contents that this user may not delete");
      if (path->needs.exports &&
          !HasPermissionBits(*path->caller, EffectiveAttributes(child), ReadingBitsOf(child)))
        co_return DenyPathAccess(*path, "it has contents that this user may not read");
      if (++entries > kCheckedEntriesMax) {
        co_return Refuse(kInvalidRequest,
                         fmt::format("A request checks the permissions of at most {} entries. "
                                     "Delete or move the directory in parts, or as an "
                                     "administrator of the bucket.",
                                     kCheckedEntriesMax));
      }
      if (!child.directory().empty())
        pending.emplace_back(child.directory(), EffectiveAttributes(child));
    }
    co_await runtime::Yield(metadata->service.world().executor());
  }
  co_return FileStatus();
}

}  // namespace

FileAttributes EffectiveAttributes(const Object& object) {
  FileAttributes attributes = object.attributes();
  if (attributes.owner().empty()) attributes.set_owner(object.owner());
  if (attributes.group().empty()) attributes.set_group(kDefaultGroup);
  if (!attributes.has_permission()) attributes.set_permission(OpenPermissionOf(object));
  return attributes;
}

void SetNewAttributes(const Entry& entry, Object& object) {
  constexpr std::uint32_t kOwnerBits = 0700;
  constexpr std::uint32_t kOthersWrite = 0022;
  if (entry.ancestors.empty()) return;
  const bool is_directory = !object.directory().empty();
  const bool has_own = object.attributes().has_permission();
  if (entry.object && (is_directory || !has_own)) {
    // Neither creating a directory that exists nor replacing a file through S3 may open it to
    // others, or give it another owner.
    object.clear_attributes();
    if (is_directory || entry.object->has_attributes()) object.set_owner(entry.object->owner());
    if (!entry.object->has_attributes()) return;
    FileAttributes& kept = *object.mutable_attributes() = entry.object->attributes();
    if (!is_directory) kept.clear_modified_ms();
    return;
  }
  const FileAttributes& above = entry.ancestors.back();
  std::uint32_t inherited = (above.permission() | kOwnerBits) & OpenPermissionOf(object);
  if ((above.permission() & kStickyBit) != 0) inherited &= ~kOthersWrite;
  InheritAttributes(above, has_own ? object.attributes().permission() : inherited, object);
}

void SetParentAttributes(const Path& path, const Entry& entry, Object& parent) {
  constexpr std::uint32_t kOwnerCreates = 0300;
  const FileAttributes& above = entry.ancestors.back();
  if (path.caller != nullptr) parent.set_owner(path.caller->user());
  const std::uint32_t permission = path.needs.parent_permission.value_or(above.permission());
  InheritAttributes(above, (permission & ~kStickyBit) | kOwnerCreates, parent);
}

bool IsWorldReadable(const Object& object) {
  const std::uint32_t bits = kEveryClass * ReadingBitsOf(object);
  return !object.attributes().has_permission() || (object.attributes().permission() & bits) == bits;
}

Status NotePrivateEntry(Metadata& metadata, const Bucket& bucket) {
  if (!bucket.world_readable()) return Ok();
  Bucket changed = bucket;
  changed.clear_world_readable();
  return metadata.Put(RowKey(Table::kBuckets, bucket.name()), changed);
}

bool PermissionsApply(const Path& path, const Bucket& bucket) {
  return !bucket.root().empty() && path.caller != nullptr && !path.caller->IsSuperuser(bucket);
}

// Only the first class that includes the caller counts, even if a later one has more bits.
bool HasPermissionBits(const Caller& caller, const FileAttributes& of, std::uint32_t bits) {
  if ((of.permission() & (kEveryClass * bits)) == kEveryClass * bits) return true;
  const int shift = OwnsEntry(caller, of) ? 6 : caller.IsInGroup(of.group()) ? 3 : 0;
  return ((of.permission() >> shift) & bits) == bits;
}

bool MayListParent(const Caller& caller, const Entry& entry) {
  const auto may_enter = [&caller](const FileAttributes& directory) {
    return HasPermissionBits(caller, directory, PathAccess::kExecute);
  };
  return !entry.ancestors.empty() && std::ranges::all_of(entry.ancestors, may_enter) &&
         HasPermissionBits(caller, entry.ancestors.back(), PathAccess::kRead);
}

std::unexpected<FileError> DenyPathAccess(const Path& path, std::string_view reason) {
  path.caller->Audit("CheckPermission", path.bucket + '/' + path.key, true);
  return Refuse(kAccessDenied, fmt::format("Permission denied: user={}, path=/{}/{}: {}.",
                                           path.caller->user(), path.bucket, path.key, reason));
}

Task<FileStatus> CheckPermissions(Metadata* metadata, const Path* path, const Entry* entry) {
  if (!PermissionsApply(*path, entry->bucket)) co_return FileStatus();
  const std::optional<Object>& target = entry->object ? entry->object : entry->namesake;
  COT_CO_TRY(CheckPathAccess(*path, *entry, target ? &*target : nullptr));
  const bool descends = path->needs.recursive || path->needs.exports;
  if (!descends || !target || target->directory().empty()) co_return FileStatus();
  co_return co_await CheckSubtreeAccess(metadata, path, &*target);
}

FileStatus CheckUploadPermissions(const Path& path, const Entry& entry, const Object& upload) {
  if (entry.ancestors.empty() || !StickyBitForbids(*path.caller, entry.ancestors.back(), upload))
    return {};
  return DenyPathAccess(path, "its directory has the sticky bit");
}

}  // namespace coterie::files
