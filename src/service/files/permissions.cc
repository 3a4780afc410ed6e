#include "service/files/permissions.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "service/files/caller.h"

namespace coterie::files {
namespace {

constexpr std::uint32_t kStickyBit = 01000;
constexpr std::uint32_t kAllPermissionBits = 7;

bool OwnsEntry(const Caller& caller, const FileAttributes& of) {
  return !of.owner().empty() && of.owner() == caller.user();
}

/// Only the first class that includes the caller counts, even if a later one has more bits.
bool HasPermissionBits(const Caller& caller, const FileAttributes& of, std::uint32_t bits) {
  const int shift = OwnsEntry(caller, of) ? 6 : caller.IsInGroup(of.group()) ? 3 : 0;
  return ((of.permission() >> shift) & bits) == bits;
}

bool StickyBitForbids(const Caller& caller, const FileAttributes& parent, const Object& child) {
  return (parent.permission() & kStickyBit) != 0 && !OwnsEntry(caller, parent) &&
         !OwnsEntry(caller, EffectiveAttributes(child));
}

std::unexpected<FileError> DenyPathAccess(const Path& path, std::string_view reason) {
  path.caller->Audit("CheckPermission", path.bucket + '/' + path.key, true);
  return Refuse(kAccessDenied, fmt::format("Permission denied: user={}, path=/{}/{}: {}.",
                                           path.caller->user(), path.bucket, path.key, reason));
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
  if (!entry.ancestors.empty() && (unlinks || (needs.creates && !is_directory))) {
    if (!HasPermissionBits(caller, entry.ancestors.back(), PathAccess::kWrite))
      return DenyPathAccess(path, "its directory is not writable");
    if (unlinks && StickyBitForbids(caller, entry.ancestors.back(), *target))
      return DenyPathAccess(path, "its directory has the sticky bit");
  }
  if (target == nullptr) return {};
  const FileAttributes own = EffectiveAttributes(*target);
  if (needs.owner_only && !OwnsEntry(caller, own))
    return DenyPathAccess(path, "only its owner may do this");
  if (HasPermissionBits(caller, own, is_directory ? needs.directory : needs.file)) return {};
  return DenyPathAccess(path, fmt::format("it has the permission {:o}", own.permission()));
}

/// As in HDFS, each directory that is not empty must be readable, writable and executable.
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
      if (!may_empty || StickyBitForbids(*path->caller, parent, child))
        co_return DenyPathAccess(*path, "it has contents that this user may not delete");
      if (++entries > kCheckedEntriesMax) {
        co_return Refuse(kInvalidRequest,
                         fmt::format("A delete checks the permissions of at most {} entries. "
                                     "Delete the directory in parts, or as an administrator.",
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
  if (attributes.group().empty()) attributes.set_group("coterie");
  if (!attributes.has_permission())
    attributes.set_permission(object.directory().empty() ? 0666 : 0777);
  return attributes;
}

void SetNewAttributes(const Entry& entry, Object& object) {
  const bool is_directory = !object.directory().empty();
  const bool enforced = entry.bucket.enforces_permissions();
  if (is_directory && entry.object && (enforced || entry.object->has_attributes())) {
    // Creating a directory that exists must not change its owner or permission.
    object.set_owner(entry.object->owner());
    *object.mutable_attributes() = entry.object->attributes();
  } else if (!entry.ancestors.empty()) {
    FileAttributes& attributes = *object.mutable_attributes();
    attributes.set_group(entry.ancestors.back().group());
    if (!attributes.has_permission())
      attributes.set_permission(is_directory ? kNewDirectoryPermission : kNewFilePermission);
  }
}

void SetParentAttributes(const Path& path, const Entry& entry, Object& parent) {
  constexpr std::uint32_t kOwnerCreates = 0300;
  if (entry.ancestors.empty()) return;
  const FileAttributes& above = entry.ancestors.back();
  if (path.caller != nullptr) parent.set_owner(path.caller->user());
  parent.mutable_attributes()->set_group(above.group());
  parent.mutable_attributes()->set_permission(
      (path.needs.parent_permission.value_or(above.permission()) & ~kStickyBit) | kOwnerCreates);
}

Task<FileStatus> CheckPermissions(Metadata* metadata, const Path* path, const Entry* entry) {
  if (path->caller == nullptr || path->caller->IsSuperuser(entry->bucket)) co_return FileStatus();
  const std::optional<Object>& target = entry->object ? entry->object : entry->namesake;
  COT_CO_TRY(CheckPathAccess(*path, *entry, target ? &*target : nullptr));
  if (!path->needs.recursive || !target || target->directory().empty()) co_return FileStatus();
  co_return co_await CheckSubtreeAccess(metadata, path, &*target);
}

}  // namespace coterie::files
