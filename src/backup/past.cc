#include "backup/past.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdio>
#include <utility>

#include "backup/past_models.h"
#include "backup/selective_restore.h"
#include "backup/writer.h"
#include "base/coding.h"
#include "client/process.h"
#include "etcd/kv.pb.h"
#include "model/kv/import.h"

namespace coterie::cli {

using storage::BackupKind;
using storage::BackupRecord;

namespace {

/// Revisions are read every second or so: more than that is said.
constexpr std::uint64_t kExpectedMs = 2000;
/// What begins with it is the cluster's own (service/backup/ranges.cc).
constexpr char kOwn = '\0';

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
class Merged {
 public:
  Merged(const WritesUntil& writes, const RecordSink& to, bool of_files)
      : writes_(writes),
        to_(to),
        of_files_(of_files),
        next_(writes.keys().begin()),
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
    if (kind_ == BackupKind::kItem && key.front() == kOwn) return Ok();
    if (of_files_ && !ChunkIdOfRow(key).empty()) return Ok();  // these are not in key order
    COT_TRY(WriteBefore(&key));
    const bool replaced = next_ != writes_.keys().end() && next_->first == key;
    return replaced ? Ok() : to_(record);
  }

  /// `kind`: what the keyspace has, if the backup had nothing.
  Status End(BackupKind kind) {
    kind_ = kind;
    return WriteBefore(nullptr);
  }

 private:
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
  std::map<std::string, std::optional<std::string>>::const_iterator next_;
  std::map<std::int64_t, std::int64_t> leases_;
  BackupKind kind_{};
};

/// Error kInvalidArgument: that moment is not in the archive.
Status Check(const BackedUpKeyspace& from, const BackupMoment& until) {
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
  if (until.at_ms >= begin.at_ms && until.at_ms < end.at_ms) return Ok();
  return bad(fmt::format("is archived from {} to {}.", TimeText(begin.at_ms), TimeText(end.at_ms)));
}

Status CopyPastKeys(PastCopy& copy) {
  WritesUntil writes(copy.from.moment(), copy.until);
  COT_TRY(VisitRecords(
      copy.backup, copy.from.changes,
      [&writes](const BackupRecord& record, const BlockPlace&) { return writes.Take(record); }));
  copy.at = writes.at();
  return MergeWrites(copy.backup, copy.from, writes, copy.write);
}

Status CopyPastRecords(PastCopy& copy, BackedUpKeyspace& past) {
  switch (ArchiveModelOf(copy.from.declared)) {
    case ArchiveModel::kKeys:
      return CopyPastKeys(copy);
    case ArchiveModel::kFiles:
      return CopyPastFiles(copy, past.declared, past.warnings);
    case ArchiveModel::kStreams:
      return CopyPastStreams(copy);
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
                                                 BackupMoment* at) {
  PartWriter file(to, from.parts.front().file);
  COT_TRY(file.Begin());
  PastCopy copy{
      .backup = backup, .from = from, .until = until, .write = [&file](const BackupRecord& record) {
        return file.Add("", record);
      }};
  BackedUpKeyspace past{.name = from.name, .declared = from.declared};
  COT_TRY(CopyPastRecords(copy, past));
  *at = copy.at;
  if (copy.same_as_backup) return std::nullopt;
  COT_ASSIGN(BackupPart part, file.End());
  part.revision = at->revision;
  part.at_ms = at->at_ms;
  past.parts.push_back(std::move(part));
  return past;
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
                             static_cast<std::uint64_t>(second * 1000 + 0.5)};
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
  COT_TRY(Check(from, until));
  BackupManifest manifest = backup.manifest;
  // The same each time: one that was cut short is gone on with.
  const std::string what = fmt::format("{} {} {}", manifest.id, until.revision, until.at_ms);
  manifest.id = XXH3_64bits(what.data(), what.size()) | 1;
  const std::string dir = fmt::format("{}/coterie-restore-{:016x}", scratch, manifest.id);
  OpenBackup copy(backup.places(), dir, backup.key(), std::move(manifest));
  BackupMoment at;
  Result<std::string> done = std::string();
  const auto past = CopyPast(backup, from, until, copy, &at);
  if (past) {
    done = *past ? RestoreSelected(spec, session, copy, **past, name)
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
  if (until.at_ms > at.at_ms + kExpectedMs) {
    *done += fmt::format(
        "Later writes were archived in one batch after that time.{}\n",
        EarliestMoment(from).revision == 0 ? "" : " Use --at REVISION to restore part of it.");
  }
  return done;
}

}  // namespace coterie::cli
