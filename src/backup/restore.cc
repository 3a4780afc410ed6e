#include "backup/restore.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "backup/copy.h"
#include "backup/cql_records.h"
#include "backup/event_keys.h"
#include "backup/main_erasure.h"
#include "backup/restore_claim.h"
#include "backup/restore_numbers.h"
#include "backup/restore_placement.h"
#include "backup/restore_redis.h"
#include "backup/restore_target.h"
#include "backup/selective_restore.h"
#include "backup/staged_keyspace.h"
#include "base/assert.h"
#include "client/keyspace_view.h"
#include "client/process.h"
#include "keyspace/data_model.h"
#include "keyspace/events.h"
#include "keyspace/files.h"
#include "keyspace/redis_database.h"
#include "keyspace/staging.h"
#include "keyspace/streams.h"
#include "model/kv/erasing_import.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

Status CreateInPlace(const RestoreSpec& spec, const BackupManifest& manifest,
                     const BackedUpKeyspace& from, const std::string& name) {
  COT_ASSIGN(keyspace::Promise promise, PromiseToRestore(spec, from, name, nullptr));
  if (name == from.name) {
    COT_ASSIGN(promise.redis_database, FreeRedisNumber(spec.cluster, manifest, from));
  }
  COT_TRY(CreateForRestore(spec.cluster, promise, /*name_database=*/name == from.name));
  return Ok();
}

/// Writes `from` into `target`, and compares by `reading`. Returns a line for the operator,
/// who knows the keyspace as `name`.
Result<std::string> CopyAndCompare(const BackupCopy& writing, const BackupCopy& reading,
                                   OpenBackup& backup, const BackedUpKeyspace& from,
                                   const Json& target, const std::string& name) {
  const std::string& filled = target["name"].Text();
  const storage::BackupDigest want = from.digest();
  if (from.replayed) {
    COT_TRY(CopyIn(writing, backup, from, filled, Ok));
    return fmt::format("Restored {}: {} records and archived writes, which were not compared.\n",
                       name, want.records);
  }
  const auto compare = [&]() -> Status {
    COT_ASSIGN(const BackedUpKeyspace now,
               CopyOut(reading, target, nullptr, from.parts.front().revision));
    if (now.digest().SameAs(want)) return Ok();
    return Fail(ErrorCode::kDamagedBackup,
                fmt::format("Restored keyspace '{}' differs from the backup: found {}, expected "
                            "{}.{}",
                            name, now.digest().ToText(), want.ToText(),
                            filled == name && !keyspace::IsStaged(writing.prefix)
                                ? " A client may have written to it during the restore."
                                : ""));
  };
  COT_TRY(CopyIn(writing, backup, from, filled, compare));
  return fmt::format(
      "Restored {}: {} records, equal to the backup ({}){}.\n", name, want.records, want.ToText(),
      want.passing == 0
          ? ""
          : fmt::format("; {} expiring or internal records were not compared", want.passing));
}

std::function<void(const BackedUpKeyspace&)> KeepPaused(BackgroundPause& pause,
                                                        const std::string& filled,
                                                        const std::string& name,
                                                        std::string_view doing) {
  return [&pause, filled, name, tell = TellProgress(doing)](const BackedUpKeyspace& keyspace) {
    (void)pause.Add(filled);  // the comparison notices what background work has changed
    pause.Renew();
    if (tell) tell({.name = name, .parts = keyspace.parts});
  };
}

/// One call of RestoreKeyspace, whose arguments outlive it.
class KeyspaceRestore {
 public:
  KeyspaceRestore(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                  const BackedUpKeyspace& from, const std::string& name)
      : spec_(spec),
        backup_(backup),
        from_(from),
        name_(name),
        // Streams have their names in the whole cluster.
        copy_{.session = session,
              .cluster = spec.cluster,
              .prefix = name == from.name ? "" : name + "."} {}

  Result<std::string> Run() {
    COT_TRY(Check());
    if (Erases()) return RunErasing();
    if (!WantsStaging()) return RunInPlace();
    COT_ASSIGN(const bool shared, ListsOtherStreams());
    return shared ? RunForTopics() : RunStaged();
  }

  /// Changes nothing.
  Status Check() {
    Result<Json> found = DeclaredKeyspace(spec_.cluster, name_);
    if (!found && found.error().code != ErrorCode::kNoKeyspace)
      return std::unexpected(found.error());
    if (found) there_ = std::move(*found);
    COT_ASSIGN(confined_to_, CommonDataCenters(backup_, from_));
    if (confined_to_ && confined_to_->empty() && !spec_.ignore_placement && !spec_.stage_anywhere) {
      return Fail(
          ErrorCode::kPromiseContradiction,
          "The backup's confined buckets have no data center in common, through which their "
          "bytes could be restored. Restore each with --bucket, or pass --stage-anywhere.");
    }
    const bool stays = there() != nullptr && !Replaces();
    if (stays) COT_TRY(CheckTargetConfined(spec_, from_, there_));
    COT_TRY(CheckDataCentersExist(spec_, from_, there()));
    if (!stays || Erases()) return Ok();
    if (!HidesImports() || OutgrowsDefault()) return CheckEmpty(copy_, there_);
    if (HasRedisModel(from_.declared) || HasRedisModel(there_)) return Ok();
    // The keyspace ignores a backup that it has imported before, whatever it holds by now.
    const Result<BackedUpKeyspace> held = CopyOut(copy_, there_, nullptr);
    found_erased_ = !held && held.error().code == ErrorCode::kBeingRestored;
    if (found_erased_ && spec_.replace) return Ok();
    if (!held) return std::unexpected(held.error());
    if (held->moment().revision <= 1 || held->digest().SameAs(from_.digest())) return Ok();
    return Fail(
        ErrorCode::kNotEmpty,
        fmt::format("Keyspace '{}' has been written to{}.", name_,
                    name_ == "main" ? ", and only --everything --replace replaces it" : ""));
  }

 private:
  const Json* there() const { return there_.IsNull() ? nullptr : &there_; }
  bool Replaces() const { return there() != nullptr && spec_.replace && name_ != "main"; }
  bool Erases() const { return (spec_.erase_main || found_erased_) && name_ == "main"; }

  /// Whether the target has the catalog, groups and transactions of other stream keyspaces.
  Result<bool> ListsOtherStreams() const {
    if (!Replaces() || name_ != keyspace::kStreamKeyspace || from_.name != name_ ||
        ArchiveModelOf(from_.declared) != ArchiveModel::kStreams ||
        ArchiveModelOf(there_) != ArchiveModel::kStreams)
      return false;
    COT_ASSIGN(const Json map, NewestMap(spec_.cluster, "/keyspaces", kChangePatience));
    return std::ranges::any_of(map["keyspaces"].items(), [this](const Json& each) {
      const std::string& other = each["name"].Text();
      return other != name_ && !keyspace::IsStaged(other) &&
             ArchiveModelOf(each) == ArchiveModel::kStreams;
    });
  }

  /// Whether the existing keyspace hides an import until it is complete, and refuses writes.
  bool HidesImports() const {
    if (HasRedisModel(from_.declared) || HasRedisModel(there_)) return true;
    return there_["replication"].Text() == from_.declared["replication"].Text() &&
           there_["partition"].Text() == from_.declared["partition"].Text() &&
           from_.parts.front().revision != 0;
  }

  /// Whether the target is a Redis database that the cluster has created with too few shards.
  bool OutgrowsDefault() const {
    return HasRedisModel(from_.declared) && HasRedisModel(there_) &&
           there_["shards"].items().size() == 1 && from_.declared["shards"].items().size() > 1 &&
           (name_ == keyspace::kRedisKeyspace ||
            name_ == keyspace::DefaultKeyspaceOf(RedisDatabaseOf(there_)));
  }

  bool WantsStaging() const {
    if (Replaces()) return true;
    // A swap discards the groups and producers of connected clients, who may create the keyspace
    // at any time.
    if (ArchiveModelOf(from_.declared) == ArchiveModel::kStreams) return spec_.replace;
    if (there() == nullptr || OutgrowsDefault()) return true;
    return name_ != "main" && !HidesImports() && there_["spans"].items().empty();
  }

  Result<RedisNumber> ChooseNumber() const {
    return ChooseRedisNumber(spec_, copy_, backup_.manifest, from_, name_, there());
  }

  Result<std::string> RunStaged() {
    const bool declared_here = there() != nullptr && !Replaces() && !OutgrowsDefault();
    COT_ASSIGN(keyspace::Promise promise, declared_here
                                              ? PromiseLike(there_)
                                              : PromiseToRestore(spec_, from_, name_, there()));
    StagedKeyspace staged(spec_, copy_, name_);
    const Status created = staged.Create(std::move(promise), there());
    // The administrator of one keyspace may fill it, but not create another.
    if (!created && declared_here && created.error().code == ErrorCode::kPermissionDenied)
      return RunInPlace();
    Result<std::string> filled = created ? Fill(from_, staged.name(), /*empty=*/true)
                                         : Result<std::string>(std::unexpected(created.error()));
    if (!filled) return staged.NotApplied(std::move(filled.error()));
    COT_ASSIGN(const RedisNumber number, ChooseNumber());
    COT_TRY(staged.SwapIn(number, number.number == RedisDatabaseOf(from_.declared)));
    ReportRedisNumber(spec_.cluster, from_, name_, number);
    return filled;
  }

  /// The keyspace stays. It gets the records under new stream IDs, which only the catalog of a
  /// hidden keyspace lists until they are compared.
  Result<std::string> RunForTopics() {
    COT_TRY(CheckTargetConfined(spec_, from_, there_));
    COT_ASSIGN(keyspace::Promise promise, PromiseLike(there_));
    if (spec_.replicas != 0 && spec_.replicas != promise.replicas)
      fmt::print(stderr, "Warning: '{}' keeps its {} replicas.\n", name_, promise.replicas);
    StagedKeyspace staged(spec_, copy_, name_);
    if (Status created = staged.Create(std::move(promise), there()); !created)
      return staged.NotApplied(std::move(created.error()));
    copy_.prefix = staged.name();
    Result<std::string> filled = Fill(from_, name_, /*empty=*/true);
    if (!filled) return staged.NotApplied(std::move(filled.error()));
    COT_TRY(staged.PublishTopics());
    return filled;
  }

  Result<std::string> RunErasing() {
    COT_TRY(CheckUndamaged());
    MainErasure erasure(spec_, copy_, there_);
    COT_ASSIGN(const std::int64_t erased_at, erasure.CopyAndErase());
    copy_.fence = erasure.fence();
    BackedUpKeyspace raised = from_;
    std::int64_t& revision = raised.parts.front().revision;
    if (erased_at > 1) revision = std::max(revision, erased_at + kv::kStepPastWatchers);
    Result<std::string> filled = Fill(raised, name_, /*empty=*/false);
    if (!filled) return erasure.Unfinished(std::move(filled.error()));
    erasure.DropCopies();
    RestoreNumberInPlace();
    return filled;
  }

  /// Nothing is touched for what cannot come back.
  Status CheckUndamaged() const {
    for (const BackupPart& part : from_.parts) {
      COT_ASSIGN(const std::vector<std::string> damage, DamageOf(backup_, from_.name, part));
      if (!damage.empty()) return Fail(ErrorCode::kDamagedBackup, damage.front());
    }
    return Ok();
  }

  /// Keeps two restores from mixing their records. A keyspace that hides imports takes one backup
  /// only, so its blocks just must not reach a successor.
  Status FenceInPlace(bool empty) {
    if (!empty) {
      copy_.fence = fmt::format("&into={}", there_["shards"][0]["id"].Int());
      return Ok();
    }
    COT_ASSIGN(copy_.fence, ClaimForRestore(copy_, name_));
    COT_ASSIGN(const Json claimed, DeclaredKeyspace(spec_.cluster, name_));
    return CheckEmpty(copy_, claimed);
  }

  Result<std::string> RunInPlace() {
    COT_ASSERT(!Replaces());
    COT_TRY(CheckUndamaged());
    if (spec_.before_swap) COT_TRY(spec_.before_swap(0));
    const bool creates = there() == nullptr;
    if (creates) {
      COT_TRY(CreateInPlace(spec_, backup_.manifest, from_, name_));
    } else if (HasRedisModel(from_.declared) || HasRedisModel(there_)) {
      COT_TRY(PrepareRedisTarget(copy_, from_, there_));
    }
    const bool empty = creates || !HidesImports();
    const Status fenced = FenceInPlace(empty);
    if (!creates) COT_TRY(fenced);
    Result<std::string> filled =
        fenced ? Fill(from_, name_, empty) : Result<std::string>(std::unexpected(fenced.error()));
    if (!filled) {
      const ErrorCode code = filled.error().code;
      const bool refused = code == ErrorCode::kNotEmpty || code == ErrorCode::kBeingRestored ||
                           code == ErrorCode::kPermissionDenied;
      if (refused && !empty) return filled;
      return PartlyApplied(
          std::move(filled.error()),
          fmt::format("Keyspace '{}' may be partly restored: run the command again{}.", name_,
                      empty ? " with --replace" : ""));
    }
    RestoreNumberInPlace();
    return filled;
  }

  /// The data is back in any case, and the report names a number that is wrong.
  void RestoreNumberInPlace() const {
    const RedisNumber number = ChooseNumber().value_or(RedisNumber());
    std::ignore = SetRedisNumber(spec_.cluster, from_, name_, number);
    ReportRedisNumber(spec_.cluster, from_, name_, number);
  }

  /// Writes and compares. Unless the keyspace is known to be `empty`, it may be in use, and is
  /// paused only once it has accepted a block.
  Result<std::string> Fill(const BackedUpKeyspace& from, const std::string& filled, bool empty) {
    if (empty) COT_TRY(RestorePlacedSpans(spec_, from, filled));
    if (confined_to_) COT_TRY(ConfineRestoredBytes(spec_, filled, "", *confined_to_));
    if (empty) COT_TRY(spec_.pause.Add(filled));
    COT_ASSIGN(const Json declared, DeclaredKeyspace(spec_.cluster, filled));
    COT_TRY(KeepClosedToRedisPatterns(spec_.cluster, from, declared));
    BackupCopy writing = copy_, reading = copy_;
    writing.bytes_per_second = spec_.bytes_per_second;
    writing.progress = KeepPaused(spec_.pause, filled, name_, "Restoring");
    reading.progress = KeepPaused(spec_.pause, filled, name_, "Comparing");
    reading.filter.with_expired = true;
    Result<std::string> copied =
        HasRedisModel(declared)
            ? RestoreRedisShards(spec_, writing, reading, backup_, from, declared, name_)
            : CopyAndCompare(writing, reading, backup_, from, declared, name_);
    EndProgress();
    if (copied && from.declared["partition"].Text() == "token") {
      RestoreTarget target(spec_, copy_.session, declared);
      COT_TRY(WriteDerivedEntries(target, spec_.pause, backup_, from));
    }
    return copied;
  }

  const RestoreSpec& spec_;
  OpenBackup& backup_;
  const BackedUpKeyspace& from_;
  const std::string& name_;
  BackupCopy copy_;
  Json there_;  // the keyspace that had the name at first; null: none
  std::optional<std::vector<std::string>> confined_to_;
  bool found_erased_ = false;  // an interrupted restore has left `main` so
};

Result<std::string> RestoreTableOrBucket(const RestoreSpec& spec, AdminSession& session,
                                         OpenBackup& backup, const BackedUpKeyspace& from,
                                         const std::string& name) {
  if (!spec.bucket.empty()) return RestoreBucket(spec, session, backup, from, name);
  const std::string& partition = from.declared["partition"].Text();
  if (partition == "token") return RestoreCqlTable(spec, session, backup, from, name);
  if (partition == "range" && from.name != keyspace::kFilesKeyspace)
    return RestoreSqlTable(spec, session, backup, from, name);
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Keyspace '{}' has no SQL or CQL tables.", from.name));
}

}  // namespace

Result<Json> FindOrCreateKeyspace(const RestoreSpec& spec, const OpenBackup& backup,
                                  const BackedUpKeyspace& from) {
  Result<Json> there = DeclaredKeyspace(spec.cluster, from.name);
  if (!there && there.error().code == ErrorCode::kNoKeyspace) {
    COT_TRY(CreateInPlace(spec, backup.manifest, from, from.name));
    there = DeclaredKeyspace(spec.cluster, from.name);
  }
  if (there) COT_TRY(CheckTargetConfined(spec, from, *there));
  if (!there || (*there)["partition"].Text() == from.declared["partition"].Text()) return there;
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("Keyspace '{}' has another data model in this cluster.", from.name));
}

Result<std::string> RestoreSelected(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name) {
  if (spec.bucket.empty() && spec.table.empty())
    return RestoreKeyspace(spec, session, backup, from, name);
  const auto is_missing = [&] {
    const Result<Json> found = DeclaredKeyspace(spec.cluster, from.name);
    return !found && found.error().code == ErrorCode::kNoKeyspace;
  };
  const bool was_missing = is_missing();
  Result<std::string> done = RestoreTableOrBucket(spec, session, backup, from, name);
  if (done || !was_missing || is_missing()) return done;
  // It is not dropped, since clients may have begun to use it.
  return PartlyApplied(
      std::move(done.error()),
      fmt::format("Keyspace '{}' was created for this restore, and stays.", from.name));
}

std::function<void(const BackedUpKeyspace&)> TellProgress(std::string_view doing) {
  if (!IsTerminal(STDERR_FILENO)) return nullptr;
  return [doing, next = Instant{}](const BackedUpKeyspace& keyspace) mutable {
    if (MonotonicNow() < next) return;
    next = MonotonicNow() + 1s;
    fmt::print(stderr, "\r{} {}: {} records, {:.1f} MiB   ", doing, keyspace.name,
               keyspace.digest().records, static_cast<double>(keyspace.bytes()) / (1 << 20));
  };
}

void EndProgress() {
  if (IsTerminal(STDERR_FILENO)) fmt::print(stderr, "\r{:70}\r", "");
}

Status CheckKeyspaceRestore(const RestoreSpec& spec, AdminSession& session, OpenBackup& backup,
                            const BackedUpKeyspace& from, const std::string& name) {
  COT_TRY(KeyspaceRestore(spec, session, backup, from, name).Check());
  // A Redis database that is in use would otherwise refuse only the first block.
  const Result<Json> there = DeclaredKeyspace(spec.cluster, name);
  if (spec.replace || !there || !HasRedisModel(*there)) return Ok();
  return CheckEmpty({.session = session, .cluster = spec.cluster}, *there);
}

Result<std::string> RestoreKeyspace(const RestoreSpec& spec, AdminSession& session,
                                    OpenBackup& backup, const BackedUpKeyspace& from,
                                    const std::string& name) {
  const auto restore = [&](const RestoreSpec& how, OpenBackup& source,
                           const BackedUpKeyspace& saved) {
    return KeyspaceRestore(how, session, source, saved, name).Run();
  };
  COT_ASSIGN(std::string done, from.name == keyspace::kEventKeys
                                   ? RestoreEventKeys(spec, session, backup, from, restore)
                                   : restore(spec, backup, from));
  for (const std::string& warning : from.warnings)
    fmt::print(stderr, "Warning: {}: {}\n", from.name, warning);
  return done;
}

}  // namespace coterie::cli
