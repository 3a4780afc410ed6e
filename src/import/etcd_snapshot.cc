#include "import/etcd_snapshot.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

#include "base/coding.h"
#include "etcd/kv.pb.h"
#include "model/kv/import.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;

/// A change, as the keys of the bucket `key` name it: big-endian revision, '_', big-endian number
/// within it; of a deletion a 't' follows [etcd server/storage/mvcc/revision.go].
struct Change {
  std::uint64_t revision = 0;
  std::uint64_t sub = 0;
  bool deletion = false;
  friend auto operator<=>(const Change&, const Change&) = default;
};

Result<Change> ParseChange(std::string_view key) {
  const bool deletion = key.size() == 18 && key.back() == 't';
  const auto revision = GetBigEndian64(key);
  const bool parted = revision && key.starts_with('_');
  if (parted) key.remove_prefix(1);
  const auto sub = parted ? GetBigEndian64(key) : std::nullopt;
  if (sub && key.size() == (deletion ? 1U : 0U) && *revision <= INT64_MAX) {
    return Change{*revision, *sub, deletion};
  }
  return Fail(ErrorCode::kMalformed, "a change in the snapshot has no revision");
}

Result<mvccpb::KeyValue> ParseKeyValue(std::string_view bytes) {
  mvccpb::KeyValue kv;
  if (kv.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) && !kv.key().empty()) {
    return kv;
  }
  return Fail(ErrorCode::kMalformed, "a key in the snapshot cannot be read");
}

/// leasepb.Lease{ID = 1, TTL = 2, RemainingTTL = 3}, all of them varints.
Result<kv::ImportedLease> ParseLease(std::string_view bytes) {
  kv::ImportedLease lease;
  while (!bytes.empty()) {
    const auto tag = GetVarint(bytes);
    const auto value = tag && (*tag & 7) == 0 ? GetVarint(bytes) : std::nullopt;
    if (!value) return Fail(ErrorCode::kMalformed, "a lease in the snapshot cannot be read");
    if (*tag >> 3 == 1) lease.id = static_cast<std::int64_t>(*value);
    if (*tag >> 3 == 2) lease.ttl_seconds = static_cast<std::int64_t>(*value);
  }
  if (lease.id == 0) return Fail(ErrorCode::kMalformed, "a lease in the snapshot has no id");
  return lease;
}

}  // namespace

Result<EtcdSnapshot> ReadEtcdSnapshot(
    const BoltReader& file,
    const std::function<Status(std::string_view key, const storage::BackupRecord& record)>& take) {
  EtcdSnapshot all;
  std::set<std::int64_t> leases;
  const auto lease = [&](std::string_view, std::string_view value) -> Status {
    COT_ASSIGN(const kv::ImportedLease one, ParseLease(value));
    leases.insert(one.id);
    const std::string bytes = kv::EncodeImportedLease(one);
    return take({}, {.kind = BackupKind::kLease, .passing = true, .bytes = bytes});
  };
  std::unordered_map<std::string, Change> newest;
  const auto look = [&](std::string_view id, std::string_view value) -> Status {
    COT_ASSIGN(const Change change, ParseChange(id));
    COT_ASSIGN(const mvccpb::KeyValue kv, ParseKeyValue(value));
    Change& known = newest[kv.key()];
    known = std::max(known, change);
    all.revision = std::max(all.revision, static_cast<std::int64_t>(change.revision));
    return Ok();
  };
  const auto give = [&](std::string_view id, std::string_view value) -> Status {
    COT_ASSIGN(const Change change, ParseChange(id));
    if (change.deletion) return Ok();
    COT_ASSIGN(mvccpb::KeyValue kv, ParseKeyValue(value));
    if (newest[kv.key()] != change) return Ok();
    if (!leases.contains(kv.lease())) kv.set_lease(0);
    ++all.keys;
    const std::string bytes = kv.SerializeAsString();
    return take(kv.key(), {.kind = BackupKind::kKeyValue, .bytes = bytes});
  };
  // Where the last change was a deletion, and compacted, nothing else tells its revision.
  const auto compacted = [&](std::string_view name, std::string_view value) -> Status {
    if (name != "finishedCompactRev" && name != "scheduledCompactRev") return Ok();
    COT_ASSIGN(const Change change, ParseChange(value));
    all.revision = std::max(all.revision, static_cast<std::int64_t>(change.revision));
    return Ok();
  };
  const auto count = [&](std::string_view, std::string_view) -> Status {
    ++all.users;
    return Ok();
  };
  COT_TRY(file.ForEach("lease", lease));
  COT_ASSIGN(const bool is_etcd, file.ForEach("key", look));
  if (!is_etcd)
    return Fail(ErrorCode::kMalformed, "The file is a bbolt database, but not one of etcd.");
  COT_TRY(file.ForEach("meta", compacted));
  COT_TRY(file.ForEach("key", give));
  COT_TRY(file.ForEach("authUsers", count));
  all.leases = leases.size();
  return all;
}

}  // namespace coterie::cli
