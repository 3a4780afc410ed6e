#include "backup/archive.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <tuple>
#include <utility>

#include "backup/effects.h"
#include "backup/generations.h"
#include "backup/grace_holds.h"
#include "backup/source_version.h"
#include "backup/stream_archive.h"
#include "backup/writer.h"
#include "base/coding.h"
#include "client/keyspace_view.h"
#include "clock/wall_interval.h"
#include "keyspace/events.h"
#include "model/events/layout.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;

/// The loss of the cluster loses the writes of this interval and of one more round.
constexpr Duration kKeepEvery = 10s;
constexpr Duration kFollowEvery = 1s;
constexpr Duration kPauseMin = 100ms;
/// A failure that ends sooner, such as an election, is not reported.
constexpr Duration kFailingReportedAfter = 60s;
constexpr Duration kChunksSkippedAfter = 15s;
/// Reading state rows costs the nodes time even if nothing has changed. The pause after a window
/// is a multiple of its duration.
constexpr int kStatePauseFactor = 4;
constexpr Duration kStatePauseMax = 10s;
/// A keyspace that fails must not delay the others, so it is retried briefly and then pauses.
constexpr Duration kWindowRetryFor = 2s;
/// The last window before a stop gets no second chance.
constexpr Duration kLastWindowRetryFor = 10s;
constexpr Duration kVersionTimeout = 5s;
constexpr Duration kAdoptionRetryFor = 5s;
constexpr Duration kAdoptionPause = 60s;
constexpr std::uint64_t kAdoptionBytesPerSecond = 24U << 20;
constexpr std::uint64_t kArchiveFileBytes = 64U << 20;
/// As the beginning of a hold: all history that is left.
constexpr std::uint64_t kAllHistory = 1;

bool CanHoldHistory(ArchiveModel model) {
  return model == ArchiveModel::kKeys || model == ArchiveModel::kFiles;
}

Instant EndOfPauseAfter(Instant began) {
  const Instant ended = MonotonicNow();
  return ended + std::min<Duration>(kStatePauseFactor * (ended - began), kStatePauseMax);
}

/// Whether nodes can list its writes since the backup (Backups::Begin).
bool HasChangeLog(const BackedUpKeyspace& keyspace) {
  if (!CanBeArchived(keyspace.declared)) return false;
  if (ArchiveModelOf(keyspace.declared) != ArchiveModel::kKeys) {
    return std::ranges::all_of(keyspace.parts,
                               [](const BackupPart& part) { return part.ended_ms != 0; });
  }
  if (HasRedisModel(keyspace.declared)) return true;
  const bool by_time = keyspace.declared["partition"].Text() == "range";
  return by_time ? keyspace.moment().at_ms != 0 : keyspace.moment().revision != 0;
}

/// After these, only another backup lets a keyspace be archived again.
bool EndsArchive(ErrorCode code) {
  return code == ErrorCode::kNoKeyspace || code == ErrorCode::kCompacted ||
         code == ErrorCode::kFeedBehind || code == ErrorCode::kFeedPosition ||
         code == ErrorCode::kFutureRevision || code == ErrorCode::kBeforeHistory;
}

/// Null: its copy has not ended yet.
BackedUpKeyspace* ManifestEntryOf(BackupManifest& manifest, const Json& declared) {
  const std::string& name = declared["name"].Text();
  const auto found = std::ranges::find_if(manifest.keyspaces, [&](const BackedUpKeyspace& one) {
    return one.name == name && GenerationOf(one.declared) == GenerationOf(declared);
  });
  return found == manifest.keyspaces.end() ? nullptr : &*found;
}

}  // namespace

struct BackupArchive::Followed {
  Followed(BackupCopy how, Json of, bool is_required)
      : declared(std::move(of)),
        name(declared["name"].Text()),
        model(ArchiveModelOf(declared)),
        required(is_required),
        copy(std::move(how)),
        reader(copy, declared) {
    copy.retry_for = kWindowRetryFor;
  }

  const Json declared;
  const std::string name;
  const ArchiveModel model;
  const bool required;  // its failure ends the archive of all
  BackupCopy copy;
  ChangesReader reader;
  std::uint64_t identity = 0;
  BackupMoment archived;  // up to when it was read
  std::string cursor;
  std::vector<BackupPart> changes;
  std::optional<PartWriter> file;  // of what is not durable yet
  std::uint64_t file_bytes = 0;
  EffectsWatch effects;
  std::uint64_t kept_ms = 0;             // `archived` at the last Keep; 0: there was none
  std::uint64_t begun_at = kAllHistory;  // what it needs until then

  // Of the current window.
  bool written = false;
  std::string next_cursor;
  StateDiff state;
  StreamArchiver streams;

  Instant paused_until{};
  std::optional<Error> error;
  Instant failing_since{};
  bool reported = false;
  bool ended = false;
  bool dropped = false;
};

BackupArchive::BackupArchive(const BackupCopy& copy, OpenBackup& backup, std::string tag)
    : copy_(copy),
      backup_(backup),
      tag_(std::move(tag)),
      holds_(copy.cluster, backup.manifest.id),
      cluster_changes_(copy.cluster) {}
BackupArchive::~BackupArchive() = default;

BackupArchive::Followed* BackupArchive::Find(const std::string& name) const {
  const auto found =
      std::ranges::find_if(followed_, [&name](const auto& one) { return one->name == name; });
  return found == followed_.end() ? nullptr : found->get();
}

BackupArchive::Followed& BackupArchive::Start(const Json& declared, bool required) {
  return *followed_.emplace_back(std::make_unique<Followed>(copy_, declared, required));
}

Status BackupArchive::Add(const std::vector<std::string>& keyspaces) {
  whole_ = keyspaces.empty();
  if (CheckCluster()) COT_TRY(RecordSourceVersion(copy_.cluster, backup_.manifest));
  if (write_error_) return std::unexpected(*write_error_);
  for (const std::string& name : keyspaces) {
    const BackedUpKeyspace* const keyspace = backup_.manifest.Find(name);
    if (keyspace == nullptr)
      return Fail(ErrorCode::kNoKeyspace, fmt::format("The backup has no keyspace '{}'.", name));
    if (HasChangeLog(*keyspace)) continue;
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("Keyspace '{}' cannot be archived: {}.", name,
                            CanBeArchived(keyspace->declared)
                                ? "an earlier release or `coterie recover` wrote its backup"
                                : "its replication or its shards give its writes no common order"));
  }
  for (const BackedUpKeyspace& keyspace : backup_.manifest.keyspaces) {
    if (backup_.manifest.Find(keyspace.name) != &keyspace) continue;
    const bool named = std::ranges::count(keyspaces, keyspace.name) > 0;
    if ((!keyspaces.empty() && !named) || !HasChangeLog(keyspace)) continue;
    const bool ordered = ArchiveModelOf(keyspace.declared) == ArchiveModel::kKeys;
    Start(keyspace.declared, tag_.empty() && (named || ordered));
    AfterCopy(keyspace);
  }
  return Ok();
}

void BackupArchive::BeforeCopy(const Json& declared) {
  copying_.clear();
  if (CanBeArchived(declared) && CanHoldHistory(ArchiveModelOf(declared))) {
    copying_ = declared["name"].Text();
    holds_.Renew(copying_, kAllHistory, /*resumable=*/false);
  }
  if (ArchiveModelOf(declared) != ArchiveModel::kTables) return;
  Followed& one = Start(declared, /*required=*/false);
  one.archived.at_ms = NowMs();
  const Status begun = FollowOne(one);
  if (begun || begun.error().code != ErrorCode::kFeedBehind) return;
  // A replica has been down for long, or all have just started. The copy gets the earlier writes,
  // once those in flight have reached a majority.
  one.cursor = node::backup::kCursorNow;
  if (!FollowOne(one)) one.cursor.clear();
  SleepFor(1s);
}

void BackupArchive::AfterCopy(const BackedUpKeyspace& keyspace) {
  copying_.clear();
  if (!HasChangeLog(keyspace)) {
    std::erase_if(followed_, [&keyspace](const auto& one) { return one->name == keyspace.name; });
    return;
  }
  Followed* const known = Find(keyspace.name);
  Followed& one = known != nullptr ? *known : Start(keyspace.declared, /*required=*/false);
  const BackupPart& first = keyspace.parts.front();
  one.identity = first.identity;
  if (one.archived.at_ms != 0) return;
  one.archived =
      keyspace.archived.at_ms != 0 ? keyspace.archived : BackupMoment{first.revision, first.at_ms};
  one.cursor = keyspace.cursor;
  one.changes = keyspace.changes;
  one.begun_at = one.archived.since();
  if (CanHoldHistory(one.model))
    holds_.Renew(one.name, one.begun_at, /*resumable=*/keyspace.archived.at_ms != 0);
  // Internal records are of use only if no window lacks them.
  const bool has_internal =
      one.model == ArchiveModel::kKeys && one.declared["partition"].Text() == "range";
  if (has_internal && keyspace.archived.at_ms == 0) one.cursor = node::backup::kCursorWithInternal;
}

bool BackupArchive::CheckCluster() {
  const auto status =
      AskCluster(copy_.cluster, {.method = "GET", .path = "/status"}, kVersionTimeout);
  if (!status) return false;
  const auto version = static_cast<std::uint32_t>((*status)["active_version"].Int());
  backup_.manifest.source_version = std::max(backup_.manifest.source_version, version);
  if (!(*status)["encryption"].IsNull() && backup_.key().secret.empty()) {
    write_error_ = Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                         "The cluster encrypts its data, so an archive must be encrypted too. "
                         "Create a backup with --key-file, and archive that."};
  }
  std::string& id = backup_.manifest.cluster_id;
  if (id.empty()) id = (*status)["cluster_id"].Text();
  // An empty cluster that has replaced a lost one must not pass for one that dropped everything.
  if (id != (*status)["cluster_id"].Text()) {
    write_error_ =
        Fail(
            ErrorCode::kInvalidArgument,
            fmt::format("{} is a backup of another cluster. Create a new backup, and archive that.",
                        backup_.dir()))
            .error();
  }
  return true;
}

std::vector<std::string> BackupArchive::keyspaces() const {
  std::vector<std::string> names;
  names.reserve(followed_.size());
  for (const auto& one : followed_) names.push_back(one->name);
  return names;
}

BackupArchive::Progress BackupArchive::progress() const {
  Progress progress;
  for (const auto& one : followed_) {
    if (one->dropped) progress.dropped.push_back(one->name);
    if (one->dropped) continue;
    progress.until_ms = std::min(progress.until_ms.value_or(UINT64_MAX), one->archived.at_ms);
    progress.needs_backup = progress.needs_backup || one->ended;
    if (one->error && one->reported && one->error->code != ErrorCode::kNoKeyspace)
      progress.error = fmt::format("Keyspace '{}': {}", one->name, Describe(*one->error));
  }
  return progress;
}

std::uint64_t BackupArchive::EffectsArchivedUntil() const {
  std::uint64_t until_ms = UINT64_MAX;
  for (const auto& one : followed_) {
    const BackedUpKeyspace* const entry = ManifestEntryOf(backup_.manifest, one->declared);
    if (entry != nullptr && !one->ended && TakesPartInEffects(entry->declared))
      until_ms = std::min(until_ms, one->archived.at_ms);
  }
  return until_ms;
}

std::uint64_t BackupArchive::NowMs() const {
  return clock::MiddleMs(copy_.session.world().WallNow());
}

Status BackupArchive::FollowNow() {
  for (const auto& one : followed_) one->paused_until = {};
  return Follow();
}

Status BackupArchive::Follow() {
  if (fatal_error_) return std::unexpected(*fatal_error_);
  // The keys of encrypted streams are read after all events, so that no event lacks its key.
  const auto has_keys = [](const auto& one) { return one->name == keyspace::kEventKeys; };
  if (const auto keys = std::ranges::find_if(followed_, has_keys); keys != followed_.end())
    std::rotate(keys, keys + 1, followed_.end());
  bool has_read_events = false;
  Status all = Ok();
  for (const auto& one : followed_) {
    if (write_error_) break;
    const bool is_due = MonotonicNow() >= one->paused_until || (has_keys(one) && has_read_events);
    if (one->ended || !is_due) continue;
    has_read_events = has_read_events || one->model == ArchiveModel::kEvents;
    const Instant began = MonotonicNow();
    Status followed = FollowOne(*one);
    if (followed) {
      one->error.reset();
      one->reported = false;
      continue;
    }
    one->paused_until = EndOfPauseAfter(began);
    if (write_error_) break;
    Status goes_on = NoteFailure(*one, std::move(followed.error()));
    if (all) all = std::move(goes_on);
    if (!all && all.error().code != ErrorCode::kContended) break;
  }
  if (write_error_) return std::unexpected(*write_error_);
  return all;
}

Status BackupArchive::NoteFailure(Followed& one, Error error) {
  if (error.code == ErrorCode::kPermissionDenied) return std::unexpected(std::move(error));
  const Result<Json> declared = DeclaredKeyspace(copy_.cluster, one.name);
  one.dropped = !declared && declared.error().code == ErrorCode::kNoKeyspace;
  if (one.dropped) error = declared.error();
  // A new keyspace of that name may refuse the old one's position before it tells its identity.
  // Splits also replace a CQL keyspace's shards, but they keep its positions valid.
  const bool refused = one.model == ArchiveModel::kTables ? error.code == ErrorCode::kFeedPosition
                                                          : EndsArchive(error.code);
  if (refused && declared && HaveNoShardInCommon(one.declared, *declared))
    error =
        Fail(ErrorCode::kNoKeyspace, fmt::format("'{}' has been created again.", one.name)).error();
  one.ended = one.dropped || EndsArchive(error.code);
  if (!one.error) one.failing_since = MonotonicNow();
  one.error = error;
  // A prepared transaction may stay for long, and the hold keeps what is written meanwhile.
  const bool gives_up = one.ended || stopping_ ||
                        (error.code != ErrorCode::kContended &&
                         MonotonicNow() >= one.failing_since + copy_.retry_for);
  const bool none_left = !whole_ && std::ranges::all_of(followed_, &Followed::ended);
  if (error.code == ErrorCode::kNoKeyspace ? none_left : one.required && gives_up)
    return std::unexpected(std::move(error));
  const bool lasts = stopping_ || MonotonicNow() >= one.failing_since + kFailingReportedAfter;
  if (!one.ended && (!lasts || one.reported)) return Ok();
  one.reported = true;
  if (error.code == ErrorCode::kNoKeyspace) {
    fmt::print(stderr, "Warning: the archive of '{}' has ended. The keyspace was {}.\n", one.name,
               one.dropped ? "dropped" : "replaced");
    return Ok();
  }
  fmt::print(stderr, "Warning: the archive of '{}' {}. {}\n", one.name,
             one.ended ? "has ended, and needs another backup" : "is not advancing",
             Describe(*one.error));
  return Ok();
}

void BackupArchive::FollowIfDue() {
  if (MonotonicNow() < follow_at_) return;
  if (const Status followed = Follow(); !followed && tag_.empty()) fatal_error_ = followed.error();
  if (!copying_.empty()) holds_.Renew(copying_, kAllHistory, /*resumable=*/false);
  for (const auto& one : followed_) {
    if (one->kept_ms == 0 && !one->ended && CanHoldHistory(one->model))
      holds_.Renew(one->name, one->begun_at, /*resumable=*/false);
  }
  follow_at_ = MonotonicNow() + kFollowEvery;
}

Status BackupArchive::FollowOne(Followed& one) {
  const Instant due = std::exchange(follow_at_, Instant::max());
  Status read = ReadWindow(one);
  follow_at_ = due;
  return read;
}

Status BackupArchive::ReadWindow(Followed& one) {
  const bool has_state = one.model != ArchiveModel::kKeys && one.model != ArchiveModel::kFiles;
  const BackupMoment before = one.archived;
  const Instant began = MonotonicNow();
  const std::uint64_t began_ms = NowMs();
  const ChangesReader::From from{
      .since = one.model == ArchiveModel::kEvents ? static_cast<std::uint64_t>(before.revision)
                                                  : before.since(),
      .cursor = one.cursor,
      .identity = one.identity,
      .skip_unreadable = one.error && began >= one.failing_since + kChunksSkippedAfter};
  const auto restart = [&one] {
    one.state.Restart();
    one.streams.Restart();
  };
  const auto take = [&](const storage::BackupRecord& record) { return Take(one, record); };
  COT_ASSIGN(BackupMoment now, one.reader.Read(from, restart, take));
  one.effects.CompareClocks(began_ms, now.at_ms, NowMs());
  if (BackedUpKeyspace* const entry = ManifestEntryOf(backup_.manifest, one.declared))
    one.effects.Store(backup_.manifest, entry->declared);
  ArchivedMoment moment{before.at_ms, now};
  if (has_state) {
    const auto write = [&](const storage::BackupRecord& record) { return Write(one, record); };
    if (one.model != ArchiveModel::kEvents || one.state.has_rows())
      COT_TRY(one.state.Finish(write));
    one.cursor = one.model == ArchiveModel::kStreams ? one.streams.Finish() : one.next_cursor;
    // The window has all writes from before it began, and none from after it ended.
    now.at_ms = began_ms;
    moment.at.at_ms = NowMs();
  }
  if (one.model == ArchiveModel::kStreams || one.model == ArchiveModel::kEvents) {
    one.paused_until = EndOfPauseAfter(began);
  }
  if (one.written) {
    const std::string bytes = EncodeMoment(moment);
    COT_TRY(Write(one, {.kind = BackupKind::kMoment, .bytes = bytes}));
  }
  one.written = false;
  one.archived = now;
  return Ok();
}

Status BackupArchive::Take(Followed& one, const storage::BackupRecord& record) {
  if (one.model == ArchiveModel::kStreams) {
    const auto write = [&](const storage::BackupRecord& row) { return Write(one, row); };
    return one.streams.Take(record, &one.state, write);
  }
  if (record.kind == BackupKind::kMoment) {
    one.next_cursor = record.bytes;
  } else if (record.kind == BackupKind::kTableSchema) {
    one.state.Add(std::string(node::backup::kSchemaKey), record);
  } else if (record.kind == BackupKind::kEventRow) {
    std::string_view in = record.bytes;
    const std::string_view key = GetLengthPrefixed(in).value_or("");
    if (key.starts_with(events::layout::kEvents))
      return Write(one, {.kind = BackupKind::kLogRow, .bytes = record.bytes});
    one.state.Add(std::string(key), record);
  } else {
    one.effects.Take(record);
    return Write(one, record);
  }
  return Ok();
}

Status BackupArchive::Write(Followed& one, const storage::BackupRecord& record) {
  if (write_error_) return std::unexpected(*write_error_);
  one.written = true;
  Status done = Ok();
  if (!one.file) {
    one.file.emplace(backup_, fmt::format("{}.changes.{}{}", FileStemOf(one.declared),
                                          one.changes.size() + 1, tag_));
    done = one.file->Begin();
  }
  // For people who are told what of it is damaged.
  const BackupMoment& at = one.archived;
  if (done) {
    done = one.file->Add(fmt::format("{} {}", at.revision != 0 ? "revision" : "ms", at.since()),
                         record);
  }
  // Readers join the files, so one may end within a window.
  one.file_bytes += record.bytes.size();
  if (done && one.file_bytes >= kArchiveFileBytes) done = EndFile(one);
  if (!done) write_error_ = done.error();
  return done;
}

Status BackupArchive::EndFile(Followed& one) {
  if (!one.file) return Ok();
  COT_ASSIGN(BackupPart part, one.file->End());
  one.file.reset();
  one.file_bytes = 0;
  part.revision = one.archived.revision;
  part.at_ms = one.archived.at_ms;
  one.changes.push_back(std::move(part));
  return Ok();
}

Status BackupArchive::Keep() {
  if (write_error_) return std::unexpected(*write_error_);
  keep_at_ = MonotonicNow() + kKeepEvery;
  BackupManifest& manifest = backup_.manifest;
  for (const auto& one : followed_) {
    BackedUpKeyspace* const keyspace = ManifestEntryOf(manifest, one->declared);
    if (keyspace == nullptr) continue;
    COT_TRY(EndFile(*one));
    for (std::size_t i = keyspace->changes.size(); i < one->changes.size(); ++i)
      keyspace->changes.push_back(one->changes[i]);
    keyspace->archived = one->archived;
    keyspace->cursor = one->cursor;
    if (one->cursor == node::backup::kCursorWithInternal)
      keyspace->declared.Replace("archives_internal", true);
    COT_TRY(IndexArchive(backup_.places(), backup_.dir(), manifest, backup_.key(), *keyspace));
  }
  COT_TRY(WriteManifest(backup_.places(), backup_.dir(), manifest, backup_.key()));
  GraceHolds until_restart(copy_.cluster, "archive");
  for (const auto& one : followed_) {
    if (!CanHoldHistory(one->model)) continue;
    // The hold of an archive that is stuck must expire.
    const bool advanced = std::exchange(one->kept_ms, one->archived.at_ms) != one->archived.at_ms;
    if (one->ended || (stopping_ && !(one->required && one->error))) {
      if (!one->ended) until_restart.Hold(one->declared, one->archived.since());
      holds_.Release(one->name);
    } else if (advanced) {
      holds_.Renew(one->name, one->archived.since(), /*resumable=*/true);
    }
  }
  return Ok();
}

// A schedule takes another backup instead, and `backup create` adds what an incomplete one lacks.
bool BackupArchive::WillAdopt(const Json& declared) const {
  const BackupManifest& manifest = backup_.manifest;
  if (!tag_.empty() || !BelongsInArchive(declared)) return false;
  const std::string& name = declared["name"].Text();
  const BackedUpKeyspace* const former = manifest.Find(name);
  if (former == nullptr) return whole_ && manifest.complete && !manifest.settings.IsNull();
  const bool wanted = whole_ || Find(name) != nullptr || adopt_at_.contains(name);
  return wanted && former->declared["recreated"].Bool();
}

// After a failure, the history ends early or has a gap, and a restore says so.
void BackupArchive::FollowUsers(bool copies) {
  if (write_error_ || (!copies && MonotonicNow() < follow_users_at_)) return;
  const Status recorded =
      cluster_changes_.RecordUsers(backup_.manifest, copies, [this] { return NowMs(); });
  // A control keyspace without a quorum must not slow down every round.
  if (!recorded) follow_users_at_ = MonotonicNow() + kKeepEvery;
}

void BackupArchive::FollowCluster() {
  if (write_error_) return;
  const std::uint64_t now_ms = NowMs();
  for (const auto& one : followed_) {
    // The cluster map alone does not tell a CQL keyspace that was created again from a split one.
    const bool gone = one->model == ArchiveModel::kTables && one->error &&
                      one->error->code == ErrorCode::kNoKeyspace;
    BackedUpKeyspace* const entry =
        gone ? ManifestEntryOf(backup_.manifest, one->declared) : nullptr;
    if (entry != nullptr && entry->declared["dropped_ms"].Int() == 0)
      entry->declared.Replace("dropped_ms", now_ms);
  }
  const auto current = cluster_changes_.Record(backup_.manifest, whole_, now_ms);
  if (!std::exchange(cluster_error_reported_, !current) && !current) {
    fmt::print(stderr,
               "Warning: changes to users, settings and the list of keyspaces are not being "
               "archived. {}\n",
               Describe(current.error()));
  }
  if (!current || stopping_) return;
  for (const Json& declared : *current) {
    if (!WillAdopt(declared)) continue;
    const std::string& name = declared["name"].Text();
    if (adopt_at_.contains(name) && MonotonicNow() < adopt_at_[name]) continue;
    const Status adopted = Adopt(declared);
    if (write_error_) return;
    if (adopted) {
      fmt::print(stderr, "Archiving the new keyspace '{}' too.\n", name);
      continue;
    }
    std::erase_if(followed_, [&name](const auto& one) { return one->name == name; });
    copying_.clear();
    holds_.Release(name);
    adopt_at_[name] = MonotonicNow() + kAdoptionPause;
    fmt::print(stderr, "Warning: the new keyspace '{}' is not archived yet. {}\n", name,
               Describe(adopted.error()));
  }
}

Status BackupArchive::Adopt(const Json& declared) {
  const std::string& name = declared["name"].Text();
  if (Followed* const former = Find(name)) {
    former->ended = true;
    Status kept = Keep();
    if (!kept) {
      write_error_ = kept.error();
      return kept;
    }
    std::erase_if(followed_, [former](const auto& one) { return one.get() == former; });
  }
  Json numbered = declared;
  if (const BackedUpKeyspace* const former = backup_.manifest.Find(name))
    numbered.Set("generation", GenerationOf(former->declared) + 1);
  BeforeCopy(numbered);
  BackupCopy copy = copy_;
  copy.bytes_per_second = kAdoptionBytesPerSecond;
  copy.retry_for = kAdoptionRetryFor;
  // The other keyspaces go on meanwhile.
  copy.progress = [this](const BackedUpKeyspace&) {
    FollowIfDue();
    const Status kept = MonotonicNow() < keep_at_ ? Ok() : Keep();
    if (!kept) write_error_ = kept.error();
  };
  COT_ASSIGN(BackedUpKeyspace keyspace, CopyOut(copy, numbered, &backup_));
  keyspace.declared.Set("added_ms", NowMs());
  AfterCopy(keyspace);
  backup_.manifest.keyspaces.push_back(std::move(keyspace));
  return Ok();
}

Status BackupArchive::FollowUntilStopped(SignalWatch& signals, const std::function<void()>& kept) {
  const auto stops_within = [&](Duration pause) {
    stopping_ = signals.Wait(pause).has_value();
    if (!stopping_) return false;
    for (const auto& one : followed_) {
      if (tag_.empty() && !one->error) one->copy.retry_for = kLastWindowRetryFor;
      if (one->required) one->copy.retry_for = copy_.retry_for;
    }
    return true;
  };
  // The first round of a new archive is kept at once, so that the manifest soon shows it.
  for (;;) {
    Status followed = stopping_ ? FollowNow() : Follow();
    // Unless it knows of a stop, FollowCluster may copy a whole keyspace.
    if (!stopping_ && followed && stops_within(0s)) continue;
    if (stopping_ && followed) COT_TRY(SettleEffects(*this, backup_));
    // What was read is kept before the pause, so that a crash loses as little as possible.
    if (stopping_ || !followed || MonotonicNow() >= keep_at_) {
      const bool responds = CheckCluster();
      if (responds) FollowUsers(/*copies=*/true);
      if (responds && followed) FollowCluster();
      COT_TRY(Keep());
      if (kept) kept();
      if (stopping_ || !followed) return followed;
    } else {
      FollowUsers(/*copies=*/false);
    }
    stops_within(std::clamp<Duration>(keep_at_ - MonotonicNow(), kPauseMin, kFollowEvery));
  }
}

}  // namespace coterie::cli
