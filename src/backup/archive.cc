#include "backup/archive.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <tuple>
#include <utility>

#include "backup/stream_archive.h"
#include "backup/writer.h"
#include "base/coding.h"
#include "client/keyspace_view.h"
#include "clock/wall_interval.h"
#include "keyspace/traits.h"
#include "model/events/layout.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

using storage::BackupKind;

/// So much is lost at most if the cluster is.
constexpr Duration kKeepEvery = 10s;
constexpr Duration kFollowEvery = 1s;
/// A failure that ends sooner, such as an election, is not reported.
constexpr Duration kFailingReportedAfter = 60s;
constexpr Duration kChunksSkippedAfter = 15s;
/// Reading state rows costs the nodes time even if nothing has changed. The pause after a window
/// is a multiple of its duration.
constexpr int kStatePauseFactor = 4;
constexpr Duration kStatePauseMax = 10s;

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

}  // namespace

bool CanBeArchived(const Json& declared) {
  const std::string& replication = declared["replication"].Text();
  const ArchiveModel model = ArchiveModelOf(declared);
  // After a failover, a primary may give the same offsets to other records.
  if (model == ArchiveModel::kStreams || model == ArchiveModel::kEvents)
    return replication == "raft";
  if (model != ArchiveModel::kKeys || declared["partition"].Text() == "range") return true;
  // The shards of the Redis model have no common order.
  if (HasRedisModel(declared)) return declared["shards"].items().size() == 1;
  const keyspace::Traits* const traits = keyspace::FindTraits(replication);
  return traits != nullptr && traits->model == keyspace::Model::kKv;
}

struct BackupArchive::Followed {
  Followed(const BackupCopy& copy, Json of, bool is_required)
      : declared(std::move(of)),
        name(declared["name"].Text()),
        model(ArchiveModelOf(declared)),
        required(is_required),
        reader(copy, declared) {}

  const Json declared;
  const std::string name;
  const ArchiveModel model;
  const bool required;  // its failure ends the archive of all
  bool named = false;   // even if it was dropped or replaced
  ChangesReader reader;
  std::uint64_t identity = 0;
  BackupMoment archived;  // up to when it was read
  std::string cursor;
  std::vector<BackupPart> changes;
  std::optional<PartWriter> file;  // of what is not durable yet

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
    : copy_(copy), brief_(copy), backup_(backup), tag_(std::move(tag)) {
  brief_.retry_for = 2s;
}
BackupArchive::~BackupArchive() = default;

BackupArchive::Followed* BackupArchive::Find(const std::string& name) const {
  const auto found =
      std::ranges::find_if(followed_, [&name](const auto& one) { return one->name == name; });
  return found == followed_.end() ? nullptr : found->get();
}

BackupArchive::Followed& BackupArchive::Start(const Json& declared, bool required) {
  return *followed_.emplace_back(
      std::make_unique<Followed>(required ? copy_ : brief_, declared, required));
}

Status BackupArchive::Add(const std::vector<std::string>& keyspaces) {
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
    const bool named = std::ranges::count(keyspaces, keyspace.name) > 0;
    if ((!keyspaces.empty() && !named) || !HasChangeLog(keyspace)) continue;
    const bool ordered = ArchiveModelOf(keyspace.declared) == ArchiveModel::kKeys;
    Start(keyspace.declared, tag_.empty() && (named || ordered)).named = named;
    AfterCopy(keyspace);
  }
  return Ok();
}

void BackupArchive::BeforeCopy(const Json& declared) {
  if (ArchiveModelOf(declared) != ArchiveModel::kTables) return;
  Followed& one = Start(declared, /*required=*/false);
  one.archived.at_ms = clock::MiddleMs(copy_.session.world().WallNow());
  const Status begun = FollowOne(one);
  if (begun || begun.error().code != ErrorCode::kFeedBehind) return;
  // A replica has been down for long, or all have just started. The copy gets the earlier writes,
  // once those in flight have reached a majority.
  one.cursor = node::backup::kCursorNow;
  if (!FollowOne(one)) one.cursor.clear();
  SleepFor(1s);
}

void BackupArchive::AfterCopy(const BackedUpKeyspace& keyspace) {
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

Status BackupArchive::Follow() {
  for (const auto& one : followed_) {
    if (write_error_) break;
    if (one->ended || MonotonicNow() < one->paused_until) continue;
    Status followed = FollowOne(*one);
    if (followed) {
      one->error.reset();
      one->reported = false;
      continue;
    }
    const ErrorCode code = followed.error().code;
    const bool needed = code == ErrorCode::kNoKeyspace ? one->named : one->required;
    if (needed || code == ErrorCode::kPermissionDenied) return followed;
    if (!write_error_) NoteFailure(*one, std::move(followed.error()));
  }
  if (write_error_) return std::unexpected(*write_error_);
  return Ok();
}

void BackupArchive::NoteFailure(Followed& one, Error error) {
  const Result<Json> declared = DeclaredKeyspace(copy_.cluster, one.name);
  one.dropped = !declared && declared.error().code == ErrorCode::kNoKeyspace;
  one.ended = one.dropped || EndsArchive(error.code);
  if (!one.error) one.failing_since = MonotonicNow();
  one.error = std::move(error);
  const bool lasts = MonotonicNow() >= one.failing_since + kFailingReportedAfter;
  if (!one.ended && (!lasts || one.reported)) return;
  one.reported = true;
  fmt::print(stderr, "Warning: the archive of '{}' {}. {}\n", one.name,
             one.ended ? "has ended, and needs another backup" : "is not advancing",
             one.dropped ? "The keyspace was dropped." : Describe(*one.error));
}

void BackupArchive::FollowIfDue() {
  if (MonotonicNow() < follow_at_) return;
  std::ignore = Follow();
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
  runtime::RealWorld& world = copy_.session.world();
  const std::uint64_t began_ms = clock::MiddleMs(world.WallNow());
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
  ArchivedMoment moment{before.at_ms, now};
  if (has_state) {
    const auto write = [&](const storage::BackupRecord& record) { return Write(one, record); };
    if (one.model != ArchiveModel::kEvents || one.state.has_rows())
      COT_TRY(one.state.Finish(write));
    one.cursor = one.model == ArchiveModel::kStreams ? one.streams.Finish() : one.next_cursor;
    // The window has all writes from before it began, and none from after it ended.
    now.at_ms = began_ms;
    moment.at.at_ms = clock::MiddleMs(world.WallNow());
  }
  if (one.model == ArchiveModel::kStreams || one.model == ArchiveModel::kEvents) {
    const Instant ended = MonotonicNow();
    one.paused_until =
        ended + std::min<Duration>(kStatePauseFactor * (ended - began), kStatePauseMax);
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
    return Write(one, record);
  }
  return Ok();
}

Status BackupArchive::Write(Followed& one, const storage::BackupRecord& record) {
  if (write_error_) return std::unexpected(*write_error_);
  one.written = true;
  Status done = Ok();
  if (!one.file) {
    one.file.emplace(backup_,
                     fmt::format("{}.changes.{}{}", one.name, one.changes.size() + 1, tag_));
    done = one.file->Begin();
  }
  // For people who are told what of it is damaged.
  const BackupMoment& at = one.archived;
  if (done) {
    done = one.file->Add(fmt::format("{} {}", at.revision != 0 ? "revision" : "ms", at.since()),
                         record);
  }
  if (!done) write_error_ = done.error();
  return done;
}

Status BackupArchive::Keep() {
  if (write_error_) return std::unexpected(*write_error_);
  for (const auto& one : followed_) {
    const auto keyspace =
        std::ranges::find(backup_.manifest.keyspaces, one->name, &BackedUpKeyspace::name);
    if (keyspace == backup_.manifest.keyspaces.end()) continue;
    if (one->file) {
      COT_ASSIGN(BackupPart part, one->file->End());
      one->file.reset();
      part.revision = one->archived.revision;
      part.at_ms = one->archived.at_ms;
      one->changes.push_back(std::move(part));
      keyspace->changes = one->changes;
    }
    keyspace->archived = one->archived;
    keyspace->cursor = one->cursor;
  }
  return WriteManifest(backup_.places(), backup_.dir(), backup_.manifest, backup_.key());
}

Status BackupArchive::FollowUntilStopped(SignalWatch& signals, const std::function<void()>& kept) {
  // The first round is kept at once, so that the manifest soon shows an archive.
  for (Instant keep{};;) {
    Status followed = Follow();
    const bool stopped = followed && signals.Wait(kFollowEvery).has_value();
    if (stopped) {
      for (const auto& one : followed_) one->paused_until = {};
      followed = Follow();
    }
    if (followed && !stopped && MonotonicNow() < keep) continue;
    COT_TRY(Keep());
    if (kept) kept();
    keep = MonotonicNow() + kKeepEvery;
    if (stopped || !followed) return followed;
  }
}

}  // namespace coterie::cli
