#include "backup/past.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <utility>

#include "backup/archived_states.h"
#include "backup/event_keys.h"
#include "backup/past_models.h"
#include "backup/selective_restore.h"
#include "backup/writer.h"
#include "base/coding.h"
#include "client/process.h"
#include "etcd/kv.pb.h"
#include "keyspace/events.h"
#include "keyspace/redis_database.h"
#include "model/kv/import.h"
#include "service/backup/range_protocol.h"

namespace coterie::cli {

using storage::BackupKind;
using storage::BackupRecord;

namespace {

/// Revisions are read every second or so: more than that is said.
constexpr std::uint64_t kExpectedMs = 2000;
/// What begins with it is the cluster's own (service/backup/ranges.cc).
constexpr char kOwn = '\0';
constexpr BackupMoment kAfterAllWindows{0, UINT64_MAX};

std::unexpected<Error> Malformed() {
  return Fail(ErrorCode::kMalformed, "The archive contains a record of another data model.");
}

/// The key of a record as a backup has it, of a key-value pair or of an item.
Result<std::string> KeyOf(const BackupRecord& record) {
  if (record.kind == BackupKind::kKeyValue) {
    mvccpb::KeyValue kv;
    if (!kv.ParseFromArray(record.bytes.data(), static_cast<int>(record.bytes.size()))) {
      return Malformed();
    }
    return std::move(*kv.mutable_key());
  }
  std::string_view in = record.bytes;
  const auto key = GetLengthPrefixed(in);
  if (record.kind != BackupKind::kItem || !key) return Malformed();
  return std::string(*key);
}

/// Writes what is left of a backup's records, in their order, and what came instead and beside.
/// As in a backup, a range keyspace's internal records follow the others, and due sagas are last.
class Merged {
 public:
  Merged(const WritesUntil& writes, const RecordSink& to, bool of_files)
      : writes_(writes),
        to_(to),
        of_files_(of_files),
        first_(writes.at().revision != 0 ? writes.keys().begin() : writes.keys().lower_bound("\1")),
        next_(first_),
        leases_(writes.leases()) {}

  Status Take(const BackupRecord& record) {
    if (record.kind == BackupKind::kLease) {
      const auto lease = kv::ParseImportedLease(record.bytes);
      if (!lease) return Malformed();
      leases_[lease->id] = lease->ttl_seconds;
      return Ok();
    }
    kind_ = record.kind;
    COT_ASSIGN(const std::string key, KeyOf(record));
    if (kind_ == BackupKind::kItem && key.starts_with(kOwn)) {
      if (of_files_ || writes_.keys().contains(key)) return Ok();
      COT_TRY(BeginInternal());
      return to_(record);
    }
    if (of_files_ && !ChunkIdOfRow(key).empty()) return Ok();  // these are not in key order
    COT_TRY(WriteBefore(&key));
    const bool replaced = next_ != writes_.keys().end() && next_->first == key;
    return replaced ? Ok() : to_(record);
  }

  /// `kind`: what the keyspace has, if the backup had nothing.
  Status End(BackupKind kind) {
    kind_ = kind;
    COT_TRY(BeginInternal());
    return WriteInternal(/*due=*/true);
  }

 private:
  Status BeginInternal() {
    if (std::exchange(internal_begun_, true)) return Ok();
    COT_TRY(WriteBefore(nullptr));
    return WriteInternal(/*due=*/false);
  }
  Status WriteInternal(bool due) {
    for (auto each = writes_.keys().begin(); !of_files_ && each != first_; ++each) {
      if (each->second && each->first.starts_with(node::backup::kDueSagas.begin) == due)
        COT_TRY(to_({.kind = BackupKind::kItem, .passing = true, .bytes = *each->second}));
    }
    return Ok();
  }
  Status WriteBefore(const std::string* key) {
    COT_TRY(WriteLeases());
    for (; next_ != writes_.keys().end() && (key == nullptr || next_->first < *key); ++next_) {
      if (next_->second) COT_TRY(to_({.kind = kind_, .bytes = *next_->second}));
    }
    return Ok();
  }
  /// They come first: keys name them.
  Status WriteLeases() {
    for (const auto& [id, seconds] : std::exchange(leases_, {})) {
      const std::string bytes = kv::EncodeImportedLease({id, seconds});
      COT_TRY(to_({.kind = BackupKind::kLease, .passing = true, .bytes = bytes}));
    }
    return Ok();
  }

  const WritesUntil& writes_;
  const RecordSink& to_;
  const bool of_files_;
  using Position = std::map<std::string, std::optional<std::string>>::const_iterator;
  const Position first_;  // of the writes that are not internal
  Position next_;
  bool internal_begun_ = false;
  std::map<std::int64_t, std::int64_t> leases_;
  BackupKind kind_{};
};

Status CopyPastKeys(PastCopy& copy) {
  WritesUntil writes(copy.from.moment(), copy.until);
  COT_TRY(VisitRecords(
      copy.backup, copy.from.changes,
      [&writes](const BackupRecord& record, const BlockPlace&) { return writes.Take(record); }));
  if (copy.cut != nullptr) writes.Apply(copy.cut->members.at(&copy.from).changes);
  copy.at = writes.at();
  return MergeWrites(copy.backup, copy.from, writes, copy.write);
}

Status CopyPastRecords(PastCopy& copy, BackedUpKeyspace& past) {
  switch (ArchiveModelOf(copy.from.declared)) {
    case ArchiveModel::kKeys:
      return CopyPastKeys(copy);
    case ArchiveModel::kFiles:
      return CopyPastFiles(copy, past.warnings);
    case ArchiveModel::kStreams:
      return copy.cut != nullptr ? CopyStreamsAtCut(copy, past.warnings) : CopyPastStreams(copy);
    case ArchiveModel::kEvents:
      return CopyPastEvents(copy);
    case ArchiveModel::kTables:
      past.replayed = true;
      return CopyPastTables(copy);
  }
  std::unreachable();
}

/// The keyspace as a backup of that moment would have it, in `to`; nullopt: it is `from`.
Result<std::optional<BackedUpKeyspace>> CopyPast(OpenBackup& backup, const BackedUpKeyspace& from,
                                                 const BackupMoment& until, OpenBackup& to,
                                                 BackgroundPause& pause, const EffectsCut* cut,
                                                 BackupMoment* at) {
  PartWriter file(to, from.parts.front().file);
  COT_TRY(file.Begin());
  bool has_internal = false;
  const auto write = [&](const BackupRecord& record) {
    has_internal = has_internal || (record.kind == BackupKind::kItem && record.passing);
    pause.Renew();
    return file.Add("", record);
  };
  PastCopy copy{.backup = backup, .from = from, .until = until, .write = write, .cut = cut};
  BackedUpKeyspace past{.name = from.name, .declared = from.declared};
  COT_TRY(CopyPastRecords(copy, past));
  *at = copy.at;
  at->at_ms = std::min(at->at_ms, from.archived.at_ms);
  if (cut != nullptr && ArchiveModelOf(from.declared) != ArchiveModel::kEvents)
    at->at_ms = cut->at_ms;
  if (has_internal && from.archived.at_ms != 0 && !from.declared["archives_internal"].Bool()) {
    past.warnings.emplace_back(
        "The archive began before cluster version 12, so sagas and external transactions may "
        "resume from their state in the backup, and repeat later steps.");
  }
  if (copy.same_as_backup) return std::nullopt;
  COT_ASSIGN(BackupPart part, file.End());
  part.revision = at->revision;
  part.at_ms = at->at_ms;
  past.parts.push_back(std::move(part));
  return past;
}

/// RestoreSelected. An import compacts up to its revision, so after a raised one every watcher of
/// the lost cluster is told to read again.
Result<std::string> RestoreRaised(const RestoreSpec& spec, AdminSession& session,
                                  OpenBackup& backup, const BackedUpKeyspace& from,
                                  const std::string& name, std::int64_t date_s) {
  // A keyspace that was never written to stays so, and can still take an import.
  const bool written = from.moment().revision > 1 || (spec.erase_main && name == "main");
  const bool watched = from.declared["partition"].IsNull() && written &&
                       ArchiveModelOf(from.declared) == ArchiveModel::kKeys &&
                       name != keyspace::kRedisKeyspace;
  if (date_s == 0 || !watched) return RestoreSelected(spec, session, backup, from, name);
  BackedUpKeyspace raised = from;
  raised.parts.front().revision = RevisionAfterRestore(from.moment().revision, date_s);
  COT_ASSIGN(const std::string done, RestoreSelected(spec, session, backup, raised, name));
  return fmt::format("{}Its revisions continue above {}.\n", done, raised.moment().revision);
}

/// Events are restored to their last window that has ended by `at_ms`, and their keys must be no
/// older. Nor may they be much newer, or they would lack those that were shredded later.
Result<std::uint64_t> TimeOfEventKeys(OpenBackup& backup, const BackedUpKeyspace& keys,
                                      std::uint64_t at_ms) {
  std::uint64_t events_ms = 0;
  for (const BackedUpKeyspace& each : backup.manifest.keyspaces) {
    if (each.name == keys.name || ArchiveModelOf(each.declared) != ArchiveModel::kEvents) continue;
    COT_ASSIGN(const auto state, LastStateEndedBy(backup, each, at_ms));
    if (state) events_ms = std::max(events_ms, state->ended_ms);
  }
  if (events_ms <= EarliestMoment(keys).at_ms) return at_ms;
  COT_ASSIGN(const auto state, FirstStateCompleteAt(backup, keys, events_ms));
  return state ? std::max(at_ms, state->ended_ms) : kAfterAllWindows.at_ms;
}

Result<std::string> RestoreMerged(const RestoreSpec& spec, AdminSession& session,
                                  OpenBackup& backup, const BackedUpKeyspace& from,
                                  const std::string& name, const PastTarget& target) {
  const BackupMoment& until = target.until;
  // The last window may have ended after the time up to which it is complete.
  const bool to_end = until.at_ms >= from.archived.at_ms;
  BackupMoment last = to_end ? kAfterAllWindows : until;
  if (target.cut != nullptr) last = {0, target.cut->members.at(&from).until_ms};
  RestoreSpec with_shreds = spec;
  if (from.name == keyspace::kEventKeys && last.at_ms < from.archived.at_ms) {
    COT_ASSIGN(with_shreds.shredded_keys, ShreddedKeysIn(backup, from));
    COT_ASSIGN(last.at_ms, TimeOfEventKeys(backup, from, last.at_ms));
  }
  BackupManifest manifest = backup.manifest;
  manifest.id = IdOfPast(backup.manifest, until);
  const std::string dir = ScratchDirectoryOf(backup.manifest, until, target.scratch);
  OpenBackup copy(backup.places(), dir, backup.key(), std::move(manifest));
  BackupMoment at;
  Result<std::string> done = std::string();
  const auto past = CopyPast(backup, from, last, copy, spec.pause, target.cut, &at);
  if (past) {
    done = *past ? RestoreRaised(with_shreds, session, copy, **past, name, target.revision_date_s)
                 : RestoreSelected(spec, session, backup, from, name);
  } else {
    done = std::unexpected(past.error());
  }
  RemoveTree(dir);
  if (!done) return done;
  *done += fmt::format("Restored as of {}.\n",
                       at.revision == 0 ? TimeText(at.at_ms)
                       : at.at_ms == 0
                           ? fmt::format("revision {}", at.revision)
                           : fmt::format("{}, revision {}", TimeText(at.at_ms), at.revision));
  if (!to_end && target.cut == nullptr && until.at_ms > at.at_ms + kExpectedMs) {
    *done += fmt::format(
        "Later writes were archived in one batch after that time.{}\n",
        EarliestMoment(from).revision == 0 ? "" : " Use --at REVISION to restore part of it.");
  }
  return done;
}

}  // namespace

Status MergeWrites(OpenBackup& backup, const BackedUpKeyspace& from, const WritesUntil& writes,
                   const RecordSink& write) {
  Merged merged(writes, write, ArchiveModelOf(from.declared) == ArchiveModel::kFiles);
  const auto merge = [&merged](const BackupRecord& record, const BlockPlace&) -> Result<bool> {
    COT_TRY(merged.Take(record));
    return true;
  };
  COT_TRY(VisitRecords(backup, from.parts, merge));
  return merged.End(writes.at().revision != 0 ? BackupKind::kKeyValue : BackupKind::kItem);
}

BackupMoment EarliestMoment(const BackedUpKeyspace& keyspace) {
  const ArchiveModel model = ArchiveModelOf(keyspace.declared);
  if (model == ArchiveModel::kEvents) return {0, keyspace.moment().at_ms};
  if (model != ArchiveModel::kStreams && model != ArchiveModel::kTables) return keyspace.moment();
  // Their copies are not of one instant.
  return {0, keyspace.parts.empty() ? 0 : keyspace.parts.back().ended_ms};
}

Status CheckArchivedMoment(const BackedUpKeyspace& from, const BackupMoment& until) {
  const BackupMoment begin = EarliestMoment(from), end = from.archived;
  const auto bad = [&](const std::string& why) {
    return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' {}", from.name, why));
  };
  if (end.at_ms == 0) return bad("has no archive. Omit --at to restore it as of the backup.");
  if (until.revision != 0 && begin.revision == 0)
    return bad("is archived by time only. Pass a time to --at.");
  if (until.revision != 0) {
    if (until.revision >= begin.revision && until.revision <= end.revision) return Ok();
    return bad(fmt::format("is archived from revision {} to {}.", begin.revision, end.revision));
  }
  if (until.at_ms >= begin.at_ms && until.at_ms <= end.at_ms) return Ok();
  return bad(fmt::format("is archived from {} to {}.", TimeText(begin.at_ms), TimeText(end.at_ms)));
}

std::string TimeText(std::uint64_t at_ms) {
  return fmt::format("{:%Y-%m-%d %H:%M:%S}.{:03} UTC",
                     fmt::gmtime(static_cast<std::time_t>(at_ms / 1000)), at_ms % 1000);
}

Result<BackupMoment> ParseMoment(const std::string& text) {
  BackupMoment moment;
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, moment.revision);
  if (error == std::errc() && stop == end && moment.revision > 0) return moment;
  int year = 0, hour = 0, minute = 0, used = 0;
  unsigned month = 0, day = 0;
  double second = 0;
  const int read = std::sscanf(text.c_str(), "%4d-%2u-%2u%*[ T]%2d:%2d:%lf%n", &year, &month, &day,
                               &hour, &minute, &second, &used);
  const std::string rest = text.substr(static_cast<std::size_t>(used));
  const std::chrono::year_month_day date{std::chrono::year(year), std::chrono::month(month),
                                         std::chrono::day(day)};
  const bool whole = read == 6 && (rest.empty() || rest == "Z" || rest == " UTC") && date.ok() &&
                     year >= 1970 && hour >= 0 && hour < 24 && minute >= 0 && minute < 60 &&
                     second >= 0 && second < 60;
  if (!whole) {
    return Fail(
        ErrorCode::kInvalidArgument,
        fmt::format("'{}' is neither a revision nor a UTC time such as '2026-12-20 14:05:10'.",
                    text));
  }
  const std::int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
  const std::int64_t minutes = (days * 24 + hour) * 60 + minute;
  return BackupMoment{0, static_cast<std::uint64_t>(minutes * 60'000) +
                             static_cast<std::uint64_t>(std::llround(second * 1000))};
}

Result<bool> WritesUntil::Take(const BackupRecord& record) {
  std::string_view in = record.bytes;
  switch (record.kind) {
    case BackupKind::kLease: {
      const auto lease = kv::ParseImportedLease(in);
      if (!lease) return Malformed();
      leases_[lease->id] = lease->ttl_seconds;
      return true;
    }
    case BackupKind::kKeyValue:
    case BackupKind::kDeleted: {
      mvccpb::KeyValue kv;
      if (!kv.ParseFromArray(in.data(), static_cast<int>(in.size()))) return Malformed();
      // A reading that had failed, and began anew behind the last moment: it may end earlier.
      if (std::exchange(last_, kv.mod_revision()) > kv.mod_revision()) unsure_.clear();
      if (until_.revision != 0 && kv.mod_revision() > until_.revision) return true;
      const bool put = record.kind == BackupKind::kKeyValue;
      unsure_[kv.key()] = put ? std::optional(std::string(in)) : std::nullopt;
      return true;
    }
    case BackupKind::kWrite: {
      const auto at_ms = GetFixed64(in);
      if (!at_ms || in.empty()) return Malformed();
      const bool put = in.front() != '\0';
      in.remove_prefix(1);
      std::string_view rest = in;
      const auto key = GetLengthPrefixed(rest);
      if (!key) return Malformed();
      if (*at_ms > until_.at_ms) return true;
      unsure_[std::string(*key)] = put ? std::optional(std::string(in)) : std::nullopt;
      return true;
    }
    case BackupKind::kMoment: {
      const auto moment = DecodeMoment(in);
      if (!moment) return Malformed();
      return End(*moment);
    }
    default:
      return Malformed();
  }
}

void WritesUntil::Apply(const RowChanges& changes) {
  for (const auto& [key, value] : changes) {
    std::optional<std::string>& record = keys_[key];
    record.reset();
    if (!value) continue;
    PutLengthPrefixed(record.emplace(), key);
    *record += *value;
  }
}

Result<bool> WritesUntil::End(const ArchivedMoment& moment) {
  const bool by_time = until_.revision == 0;
  const bool over =
      by_time ? moment.at.at_ms > until_.at_ms : moment.at.revision >= until_.revision;
  if (over && by_time && at_.revision != 0) {
    // Which of these were before is not known: it was so at least until they began.
    at_.at_ms = std::min(until_.at_ms, moment.before_ms);
    return false;
  }
  for (auto& [key, record] : std::exchange(unsure_, {})) keys_[key] = std::move(record);
  if (at_.revision != 0) at_.revision = by_time ? moment.at.revision : until_.revision;
  return !over;
}

Result<std::string> RestorePast(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                                const BackedUpKeyspace& from, const std::string& name,
                                const BackupMoment& until, const std::string& scratch) {
  COT_TRY(CheckArchivedMoment(from, until));
  return RestoreMerged(spec, session, backup, from, name, {.until = until, .scratch = scratch});
}

Result<std::string> RestoreUpTo(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                                const BackedUpKeyspace& from, const PastTarget& target) {
  // An import with revisions resumes only under the same ID, also if the archive has grown.
  const bool unchanged = from.changes.empty() && from.moment().revision == 0;
  if (target.until.at_ms == 0 || unchanged)
    return RestoreRaised(spec, session, backup, from, from.name, target.revision_date_s);
  return RestoreMerged(spec, session, backup, from, from.name, target);
}

Result<std::string> RestoreAtCut(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                                 const BackedUpKeyspace& from, const std::string& name,
                                 const EffectsCut& cut, const std::string& scratch) {
  return RestoreMerged(spec, session, backup, from, name,
                       {.until = {0, cut.at_ms}, .scratch = scratch, .cut = &cut});
}

std::uint64_t IdOfPast(const BackupManifest& manifest, const BackupMoment& until) {
  const std::string what = fmt::format("{} {} {}", manifest.id, until.revision, until.at_ms);
  return XXH3_64bits(what.data(), what.size()) | 1;
}

std::string ScratchDirectoryOf(const BackupManifest& manifest, const BackupMoment& until,
                               const std::string& scratch) {
  return fmt::format("{}/coterie-restore-{:016x}", scratch, IdOfPast(manifest, until));
}

std::int64_t RevisionAfterRestore(std::int64_t revision, std::int64_t date_s) {
  // For thirty years the result has at most 14 digits, which clients in Lua print exactly.
  constexpr std::int64_t kStartOf2026 = 1'767'225'600;
  constexpr std::int64_t kRevisionsPerSecond = 100'000;
  constexpr std::int64_t kStepIfClockIsBehind = 1'000'000'000;
  const std::int64_t by_date = (date_s - kStartOf2026) * kRevisionsPerSecond;
  return by_date > revision ? by_date : revision + kStepIfClockIsBehind;
}

}  // namespace coterie::cli
