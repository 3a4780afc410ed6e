#include "backup/archive.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "keyspace/files.h"

namespace coterie::cli {
namespace {

/// Whether nodes can list its writes since the backup (Backups::Begin). The backup of an event
/// store has a revision too, so that alone does not decide it.
bool HasChangeLog(const BackedUpKeyspace& keyspace) {
  const std::string& partition = keyspace.declared["partition"].Text();
  // The shards of the Redis model have no common order.
  if (HasRedisModel(keyspace.declared)) return keyspace.declared["shards"].items().size() == 1;
  if (partition.empty()) return keyspace.moment().revision != 0;
  return partition == "range" && keyspace.name != keyspace::kFilesKeyspace &&
         keyspace.moment().at_ms != 0;
}

}  // namespace

std::string EncodeMoment(const ArchivedMoment& moment) {
  std::string bytes;
  PutFixed64(bytes, moment.before_ms);
  PutFixed64(bytes, moment.at.at_ms);
  PutFixed64(bytes, static_cast<std::uint64_t>(moment.at.revision));
  return bytes;
}

std::optional<ArchivedMoment> DecodeMoment(std::string_view bytes) {
  const auto before = GetFixed64(bytes);
  const auto at = before ? GetFixed64(bytes) : std::nullopt;
  const auto revision = at ? GetFixed64(bytes) : std::nullopt;
  if (!revision || !bytes.empty()) return std::nullopt;
  return ArchivedMoment{*before, {static_cast<std::int64_t>(*revision), *at}};
}

struct BackupArchive::Followed {
  Followed(const BackupCopy& copy, BackedUpKeyspace& of)
      : keyspace(of), reader(copy, of.declared) {}

  BackedUpKeyspace& keyspace;  // `archived`: up to when it was read
  ChangesReader reader;
  std::optional<PartWriter> file;  // of what is not durable yet
};

BackupArchive::BackupArchive(OpenBackup& backup) : backup_(backup) {}
BackupArchive::~BackupArchive() = default;

Result<std::unique_ptr<BackupArchive>> BackupArchive::Of(
    const BackupCopy& copy, OpenBackup& backup, const std::vector<std::string>& keyspaces) {
  std::unique_ptr<BackupArchive> archive(new BackupArchive(backup));
  for (BackedUpKeyspace& keyspace : backup.manifest.keyspaces) {
    const bool named = std::ranges::count(keyspaces, keyspace.name) > 0;
    if (!keyspaces.empty() && !named) continue;
    const BackupMoment moment = keyspace.moment();
    if (!HasChangeLog(keyspace)) {
      if (!named) continue;
      return Fail(
          ErrorCode::kUnimplemented,
          fmt::format(
              "Keyspace '{}' cannot be archived: only key-value raft and primary keyspaces of one "
              "shard, and "
              "range-partitioned keyspaces except that of files, have an ordered change log.",
              keyspace.name));
    }
    if (keyspace.archived.at_ms == 0) keyspace.archived = moment;
    archive->followed_.push_back(std::make_unique<Followed>(copy, keyspace));
  }
  for (const std::string& name : keyspaces) {
    if (backup.manifest.Find(name) != nullptr) continue;
    return Fail(ErrorCode::kNoKeyspace, fmt::format("The backup has no keyspace '{}'.", name));
  }
  return archive;
}

std::vector<std::string> BackupArchive::keyspaces() const {
  std::vector<std::string> names;
  for (const auto& one : followed_) names.push_back(one->keyspace.name);
  return names;
}

Status BackupArchive::Follow() {
  for (const auto& one : followed_) COT_TRY(FollowOne(*one));
  return Ok();
}

Status BackupArchive::FollowOne(Followed& one) {
  const BackupMoment before = one.keyspace.archived;
  bool written = false;
  const auto take = [&](const storage::BackupRecord& record) {
    written = true;
    return Add(one, record);
  };
  COT_ASSIGN(const BackupMoment now, one.reader.Read(before.since(), take));
  if (written) {
    const std::string bytes = EncodeMoment({before.at_ms, now});
    COT_TRY(Add(one, {.kind = storage::BackupKind::kMoment, .bytes = bytes}));
  }
  one.keyspace.archived = now;
  return Ok();
}

Status BackupArchive::Add(Followed& one, const storage::BackupRecord& record) {
  if (!one.file) {
    one.file.emplace(
        backup_, fmt::format("{}.changes.{}", one.keyspace.name, one.keyspace.changes.size() + 1));
    COT_TRY(one.file->Begin());
  }
  // For people who are told what of it is damaged.
  const BackupMoment& at = one.keyspace.archived;
  return one.file->Add(fmt::format("{} {}", at.revision != 0 ? "revision" : "ms", at.since()),
                       record);
}

Status BackupArchive::Keep() {
  for (const auto& one : followed_) {
    if (!one->file) continue;
    COT_ASSIGN(BackupPart part, one->file->End());
    one->file.reset();
    part.revision = one->keyspace.archived.revision;
    part.at_ms = one->keyspace.archived.at_ms;
    one->keyspace.changes.push_back(std::move(part));
  }
  return WriteManifest(backup_.places(), backup_.dir(), backup_.manifest, backup_.key());
}

}  // namespace coterie::cli
