#include "backup/event_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <iterator>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/copy.h"
#include "backup/past_models.h"
#include "backup/selective_restore.h"
#include "backup/writer.h"
#include "base/coding.h"
#include "client/process.h"
#include "coterie/events.pb.h"
#include "keyspace/events.h"
#include "model/events/chain.h"
#include "model/events/layout.h"
#include "model/events/names.h"
#include "runtime/real/real_world.h"
#include "security/signing.h"

namespace coterie::cli {
namespace {

using KeyNames = std::set<std::string>;
using storage::BackupKind;
using storage::BackupRecord;

/// Says which keys were last erased from a backup, so that it need not be read again.
constexpr std::string_view kErasureMark = "/event-keys.erased";
/// Of the event that follows a tombstone. An archive has it in full, unlike the stream's record.
constexpr std::string_view kShredEventType = "$streamDeleted";

/// The views point into a record.
struct KeyspaceRow {
  std::string_view key;
  std::string_view value;
};

/// Empty for a record that is no row of a copy, and no event of an archive.
KeyspaceRow KeyspaceRowOf(const BackupRecord& record) {
  if (record.kind != BackupKind::kEventRow && record.kind != BackupKind::kLogRow) return {};
  std::string_view in = record.bytes;
  const std::string_view key = GetLengthPrefixed(in).value_or("");
  return {key, GetLengthPrefixed(in).value_or("")};
}

std::string EncodeKeyspaceRow(std::string_view key, std::string_view value) {
  std::string bytes;
  PutLengthPrefixed(bytes, key);
  PutLengthPrefixed(bytes, value);
  return bytes;
}

template <class Message>
bool ParseInto(Message& message, std::string_view bytes) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

struct KeyEvent {
  events::EventRecord record;
  events::Event event;

  bool erased() const { return !record.digest().empty(); }
};

/// nullopt: the row is something else, or its event is removed.
std::optional<KeyEvent> KeyEventOf(const KeyspaceRow& row) {
  KeyEvent found;
  if (!row.key.starts_with(events::layout::kEvents) || !ParseInto(found.record, row.value) ||
      found.record.event().empty() || !ParseInto(found.event, found.record.event()))
    return std::nullopt;
  return found;
}

void NoteIfShredded(const BackupRecord& record, KeyNames& shredded) {
  const KeyspaceRow row = KeyspaceRowOf(record);
  if (row.key.starts_with(events::layout::kStreams)) {
    events::StreamRecord stream;
    if (ParseInto(stream, row.value) && stream.tombstone()) shredded.emplace(row.key.substr(1));
  }
  const std::optional<KeyEvent> found = KeyEventOf(row);
  if (!found) return;
  const std::string& stream = found->event.stream();
  if (found->erased()) shredded.insert(stream);
  if (stream.starts_with(events::kAbout) && found->event.type() == kShredEventType)
    shredded.insert(stream.substr(events::kAbout.size()));
}

std::vector<BackupPart> FilesOf(const BackedUpKeyspace& keys) {
  std::vector<BackupPart> parts = keys.parts;
  parts.insert(parts.end(), keys.changes.begin(), keys.changes.end());
  return parts;
}

// ---- erasing keys from backups

/// The record's bytes without the key; nullopt: it has none of `shredded`.
std::optional<std::string> WithoutKey(const BackupRecord& record, const KeyNames& shredded) {
  const KeyspaceRow row = KeyspaceRowOf(record);
  std::optional<KeyEvent> found = KeyEventOf(row);
  if (!found || found->erased() || !shredded.contains(found->event.stream())) return std::nullopt;
  found->record.set_digest(events::DigestOf(found->record.event()));
  found->event.clear_data();
  found->record.set_event(found->event.SerializeAsString());
  return EncodeKeyspaceRow(row.key, found->record.SerializeAsString());
}

/// Replaces the file in one step, and leaves the manifest alone: an archiver may be writing that.
Status EraseFromPart(OpenBackup& backup, const BackupPart& part, const KeyNames& shredded) {
  storage::BackupBlockWriter blocks;
  std::string content;
  std::uint64_t number = 0;
  const auto append_block = [&](bool ended) {
    content +=
        MakeFrame(blocks.Finish(number++, ended), {}, backup.seal(), backup.About(part.file));
  };
  // A rewrite would hide that blocks are missing.
  COT_ASSIGN(const auto damage, DamageOf(backup, std::string(keyspace::kEventKeys), part));
  if (!damage.empty()) return Fail(ErrorCode::kDamagedBackup, damage.front());
  bool changed = false;
  const auto copy = [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
    const std::optional<std::string> erased = WithoutKey(record, shredded);
    changed = changed || erased.has_value();
    blocks.Add("", erased ? BackupRecord{record.kind, record.passing, *erased} : record);
    while (blocks.full()) append_block(/*ended=*/false);
    return true;
  };
  COT_TRY(VisitRecords(backup, {&part, 1}, copy));
  if (!changed) return Ok();
  do {
    append_block(/*ended=*/true);
  } while (!blocks.empty());
  COT_TRY(backup.places().Replace(backup.dir() + "/" + part.file, std::move(content)));
  for (std::uint64_t segment = 2; part.linked; ++segment) {
    const std::string path = backup.dir() + "/" + SegmentName(part.file, segment);
    const auto file = backup.places().Open(path);
    if (!file || !(*file)->Read(0, 1)) break;
    COT_TRY(backup.places().Remove(path));
  }
  return Ok();
}

Status EraseFromBackup(OpenBackup& backup, const KeyNames& shredded) {
  std::vector<BackupPart> parts;
  for (const BackedUpKeyspace& each : backup.manifest.keyspaces) {
    if (each.name == keyspace::kEventKeys)
      std::ranges::move(FilesOf(each), std::back_inserter(parts));
  }
  if (parts.empty()) return Ok();
  if (!backup.manifest.erasable_keys) {
    bool found = false;
    const auto look = [&](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
      found = WithoutKey(record, shredded).has_value();
      return !found;
    };
    COT_TRY(VisitRecords(backup, parts, look));
    if (!found) return Ok();
    return Fail(ErrorCode::kUnimplemented,
                "It is from before cluster version 13, and other backups may refer to its keys.");
  }
  std::string names;
  for (const std::string& name : shredded) PutLengthPrefixed(names, name);
  const std::string mark = fmt::format("{} {}\n", parts.size(), Hex(security::HashOf(names)));
  const std::string mark_path = backup.dir() + std::string(kErasureMark);
  if (backup.places().ReadWhole(mark_path).value_or("") == mark) return Ok();
  for (const BackupPart& part : parts) COT_TRY(EraseFromPart(backup, part, shredded));
  return backup.places().Replace(mark_path, mark);
}

void WarnOfKeptKeys(const std::string& where, const Error& error) {
  fmt::print(stderr, "Warning: shredded event keys were not erased from {}: {}\n", where,
             error.message.empty() ? Describe(error) : error.message);
}

// ---- restoring

Result<KeyNames> ShreddedKeysOfCluster(const RestoreSpec& spec, AdminSession& session) {
  KeyNames shredded;
  const Result<Json> declared = DeclaredKeyspace(spec.cluster, std::string(keyspace::kEventKeys));
  if (!declared && declared.error().code == ErrorCode::kNoKeyspace) return shredded;
  if (!declared) return std::unexpected(declared.error());
  BackupCopy copy{.session = session, .cluster = spec.cluster};
  copy.take_block = [&shredded](const std::string& bytes) -> Status {
    COT_ASSIGN(const storage::BackupBlock block, storage::ReadBackupBlock(bytes));
    std::string_view records = block.records;
    while (const auto record = storage::NextRecord(records)) NoteIfShredded(*record, shredded);
    return Ok();
  };
  const Result<BackedUpKeyspace> read = CopyOut(copy, *declared, nullptr);
  if (read) return shredded;
  return Fail(read.error().code,
              fmt::format("'event-keys' cannot tell which keys are shredded: {} If it is lost for "
                          "good, drop it first.",
                          Describe(read.error())));
}

/// The rows of `keys` that do not follow from its events, after the shreds.
Result<StateRows> StateAfterShreds(OpenBackup& backup, const BackedUpKeyspace& keys,
                                   const KeyNames& shredded) {
  namespace layout = events::layout;
  StateRows state;
  const auto take = [&state](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
    const std::string_view key = KeyspaceRowOf(record).key;
    if (!key.empty() && key.front() != layout::kEvents && key.front() != layout::kIds &&
        key.front() != layout::kPlaces)
      state[std::string(key)] = {record.kind, std::string(record.bytes)};
    return true;
  };
  COT_TRY(VisitRecords(backup, keys.parts, take));
  const auto read = [&state](const std::string& key, auto& message) -> Status {
    const auto row = state.find(key);
    if (row == state.end() || ParseInto(message, KeyspaceRowOf(row->second.record()).value))
      return Ok();
    return Fail(ErrorCode::kDamagedBackup, "a record of event keys");
  };
  const auto write = [&state](const std::string& key, const auto& message) {
    state[key] = {BackupKind::kEventRow, EncodeKeyspaceRow(key, message.SerializeAsString())};
  };
  const std::string shard_key(1, layout::kMeta);
  events::ShardRecord shard;
  COT_TRY(read(shard_key, shard));
  for (const std::string& name : shredded) {
    const std::string key = layout::NameKey(layout::kStreams, name);
    events::StreamRecord stream;
    COT_TRY(read(key, stream));
    if (stream.slot() == 0) {  // the key is newer than the backup, and a later one may have it
      shard.set_slots(shard.slots() + 1);
      stream.set_slot(shard.slots());
    }
    stream.set_deleted(true);
    stream.set_tombstone(true);
    stream.set_first(stream.next());
    stream.set_removed(stream.next());
    write(key, stream);
    state.erase(layout::NameKey(layout::kTrimmed, name));
  }
  write(shard_key, shard);
  return state;
}

Result<BackedUpKeyspace> CopyAfterShreds(const RestoreSpec& spec, OpenBackup& backup,
                                         const BackedUpKeyspace& keys, const KeyNames& shredded,
                                         OpenBackup& to) {
  COT_ASSIGN(const StateRows state, StateAfterShreds(backup, keys, shredded));
  PartWriter file(to, keys.parts.front().file);
  COT_TRY(file.Begin());
  const auto write = [&](const BackupRecord& record) {
    spec.pause.Renew();
    return file.Add("", record);
  };
  PastCopy copy{.backup = backup, .from = keys, .until = {}, .write = write};
  COT_TRY(MergeEvents(copy, state, /*windows=*/0));
  COT_ASSIGN(BackupPart part, file.End());
  part.revision = copy.at.revision;
  part.at_ms = keys.parts.front().at_ms;
  return BackedUpKeyspace{.name = keys.name, .declared = keys.declared, .parts = {std::move(part)}};
}

}  // namespace

Result<KeyNames> ShreddedKeysIn(OpenBackup& backup, const BackedUpKeyspace& keys) {
  KeyNames shredded;
  const auto take = [&shredded](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
    NoteIfShredded(record, shredded);
    return true;
  };
  COT_TRY(VisitRecords(backup, keys.parts, take));
  // The copy stays restorable if only the archive is damaged.
  const Status archived = VisitRecords(backup, keys.changes, take);
  if (!archived && archived.error().code != ErrorCode::kDamagedBackup)
    return std::unexpected(archived.error());
  return shredded;
}

bool IsErasedKey(const BackupRecord& record) {
  const std::optional<KeyEvent> found = KeyEventOf(KeyspaceRowOf(record));
  return found && found->erased();
}

void EraseShreddedKeys(OpenBackup& newest) {
  const BackedUpKeyspace* const keys = newest.manifest.Find(keyspace::kEventKeys);
  if (keys == nullptr) return;
  const Result<KeyNames> shredded = ShreddedKeysIn(newest, *keys);
  if (!shredded) WarnOfKeptKeys(newest.dir(), shredded.error());
  if (!shredded || shredded->empty()) return;
  BackupPlaces& places = newest.places();
  const std::string own = FullPath(newest.dir());
  std::set<std::string> dirs = {own};
  for (const BackupManifest::Earlier& base : newest.manifest.since) dirs.insert(base.dir);
  const Result<std::vector<std::string>> beside = places.List(ParentOf(own));
  if (!beside) WarnOfKeptKeys("the backups beside " + newest.dir(), beside.error());
  for (const std::string& dir : beside.value_or(std::vector<std::string>()))
    dirs.insert(FullPath(dir));
  for (const std::string& dir : dirs) {
    const auto backup = OpenBackup::Open(places, dir, newest.key());
    // A test cluster that was restored from these backups has the same keys, and other shreds.
    if (!backup || (*backup)->manifest.cluster_id != newest.manifest.cluster_id) continue;
    if (const Status erased = EraseFromBackup(**backup, *shredded); !erased)
      WarnOfKeptKeys(dir, erased.error());
  }
}

Result<std::string> RestoreEventKeys(const RestoreSpec& spec, AdminSession& session,
                                     OpenBackup& backup, const BackedUpKeyspace& keys,
                                     const KeyspaceRestorer& restore) {
  COT_ASSIGN(KeyNames shredded, ShreddedKeysOfCluster(spec, session));
  COT_ASSIGN(KeyNames saved, ShreddedKeysIn(backup, keys));
  shredded.merge(saved);
  shredded.insert(spec.shredded_keys.begin(), spec.shredded_keys.end());
  RestoreSpec guarded = spec;
  guarded.before_swap = [&](std::int64_t shard) -> Status {
    COT_ASSIGN(const KeyNames now, ShreddedKeysOfCluster(spec, session));
    if (!std::ranges::includes(shredded, now)) {
      return Fail(ErrorCode::kContended,
                  "A stream was shredded during the restore. Run the command again.");
    }
    return spec.before_swap ? spec.before_swap(shard) : Ok();
  };
  if (shredded.empty()) return restore(guarded, backup, keys);
  const std::string dir =
      fmt::format("{}/coterie-restore-{:016x}-keys", spec.scratch, backup.manifest.id);
  OpenBackup scratch(backup.places(), dir, backup.key(), backup.manifest);
  const Result<BackedUpKeyspace> copy = CopyAfterShreds(spec, backup, keys, shredded, scratch);
  Result<std::string> done =
      copy ? restore(guarded, scratch, *copy) : Result<std::string>(std::unexpected(copy.error()));
  RemoveTree(dir);
  if (done) *done += fmt::format("Shredded keys stay shredded: {}.\n", shredded.size());
  return done;
}

}  // namespace coterie::cli
