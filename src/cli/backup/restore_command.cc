#include "cli/backup/restore_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/cluster.h"
#include "backup/cluster_plan.h"
#include "backup/cluster_restore.h"
#include "backup/destination.h"
#include "backup/effects.h"
#include "backup/effects_cut.h"
#include "backup/files.h"
#include "backup/past.h"
#include "backup/restore.h"
#include "backup/restore_access.h"
#include "backup/source_version.h"
#include "backup/sql_repair.h"
#include "backup/user_history.h"
#include "cli/cluster/cluster_migrations.h"
#include "cli/common/cluster_command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "keyspace/files.h"
#include "keyspace/streams.h"

namespace coterie::cli {
namespace {

std::FILE* ProgressStream(const BackupOptions& options) {
  return options.format == OutputFormat::kText ? stdout : stderr;
}

void NoteArchived(const Json& saved, std::string_view what) {
  if (saved["archived"].IsNull()) return;
  fmt::print(stderr, "Note: the archive has newer {}, which a restore of the whole cluster uses.\n",
             what);
}

/// What protects the data comes before any of it. Returns the users whose access the restored
/// keyspaces get; null: they keep the cluster's.
Result<Json> RestoreAccess(const BackupOptions& options, const BackupManifest& manifest,
                           const std::vector<const BackedUpKeyspace*>& keyspaces,
                           const BackupMoment& at) {
  AccessRestore access{.cluster = options.cluster,
                       .manifest = manifest,
                       .keyspaces = keyspaces,
                       .in_place = (options.as + options.table + options.bucket).empty(),
                       .uses_archive = !options.at.empty(),
                       .source_had_no_auth = options.source_had_no_auth,
                       .replace = options.replace};
  UsersOfMoment then{.users = manifest.users};
  if (options.users || options.everything) {
    if (manifest.users.IsNull()) return Fail(ErrorCode::kNotFound, "The backup has no users.");
    if (access.uses_archive) {
      COT_ASSIGN(then, UsersAt(manifest, at.at_ms));
    }
    access.users = &then.users;
  }
  COT_TRY(CheckAccessRestore(access));
  if (options.settings || options.everything)
    COT_TRY(RestoreRevocations(options.cluster, manifest));
  if (access.users == nullptr) return Json();
  NoteArchived(then.users, "users");
  for (const std::string& warning : {then.uncertainty, then.shortfall}) {
    if (!warning.empty()) fmt::print(stderr, "Warning: {}\n", warning);
  }
  COT_ASSIGN(const std::string told, RestoreUsers(access));
  fmt::print(ProgressStream(options), "{}", told);
  return access.in_place ? then.users : Json();
}

bool RestoresWholeCluster(const BackupOptions& options) {
  return options.everything && options.keyspaces.empty();
}

Status CheckRestoreOptions(const BackupOptions& options) {
  const auto refuse = [](const char* why) { return Fail(ErrorCode::kInvalidArgument, why); };
  const bool bucket = !options.bucket.empty(), table = !options.table.empty();
  if (bucket && (table || !options.keyspaces.empty()))
    return refuse("--bucket cannot be combined with --table or --keyspace.");
  if (table && options.keyspaces.size() != 1)
    return refuse("--table requires exactly one --keyspace.");
  if ((bucket || table) && (options.replace || options.everything))
    return refuse("--bucket and --table cannot be combined with --replace or --everything.");
  if (options.skip_foreign_keys && !table) return refuse("--skip-foreign-keys requires --table.");
  if (!options.at.empty() && options.keyspaces.empty() && !bucket && !options.everything)
    return refuse("--at requires --everything, --keyspace or --bucket.");
  if (!options.at.empty() && options.no_archive)
    return refuse("--at cannot be combined with --no-archive.");
  if (options.dry_run && !RestoresWholeCluster(options))
    return refuse("--dry-run requires --everything, without --keyspace.");
  if (!options.as.empty() && !bucket && options.keyspaces.size() != 1)
    return refuse("--as requires exactly one --keyspace.");
  return Ok();
}

bool RestoresAllKeyspaces(const BackupOptions& options) {
  return options.keyspaces.empty() && options.bucket.empty() &&
         (options.everything || !(options.users || options.settings));
}

/// The keyspaces to read, in order. Error kNoKeyspace.
Result<std::vector<const BackedUpKeyspace*>> KeyspacesToRestore(const BackupOptions& options,
                                                                const BackupManifest& manifest,
                                                                std::uint64_t at_ms) {
  std::vector<std::string> names = options.keyspaces;
  if (!options.bucket.empty()) names.emplace_back(keyspace::kFilesKeyspace);
  if (RestoresAllKeyspaces(options)) {
    for (const BackedUpKeyspace& each : manifest.keyspaces) {
      if (&each != KeyspaceAt(manifest, each.name, 0)) continue;
      if (WasAddedByArchive(each)) {
        fmt::print(stderr, "Note: '{}' is only in the archive, which --everything uses.\n",
                   each.name);
      } else {
        names.push_back(each.name);
      }
    }
  }
  // `streams` lists the topics of all keyspaces. It comes first, or restoring another stream
  // keyspace would create it with default settings.
  if (const auto first = std::ranges::find(names, keyspace::kStreamKeyspace);
      first != names.end()) {
    std::rotate(names.begin(), first, first + 1);
  }
  std::vector<const BackedUpKeyspace*> found;
  found.reserve(names.size());
  for (const std::string& name : names) {
    found.push_back(KeyspaceAt(manifest, name, at_ms));
    if (at_ms == 0 && found.back() != KeyspaceAt(manifest, name, UINT64_MAX)) {
      fmt::print(
          stderr,
          "Note: '{}' was created again. This restores the first; --at TIME selects a later one.\n",
          name);
    }
    if (found.back() != nullptr) continue;
    const bool unreadable =
        std::ranges::count(manifest.unreadable, name, &BackupManifest::Unreadable::name) > 0;
    return Fail(ErrorCode::kNoKeyspace, fmt::format("The backup has no keyspace '{}'{}.", name,
                                                    unreadable ? ": it was unreadable" : ""));
  }
  // A relay starts also if the command fails, and needs the destinations of its database.
  std::vector<const BackedUpKeyspace*> databases;
  std::ranges::copy_if(found, std::back_inserter(databases), HasEffects,
                       &BackedUpKeyspace::declared);
  std::erase_if(found, [](const BackedUpKeyspace* one) { return HasEffects(one->declared); });
  found.insert(found.end(), databases.begin(), databases.end());
  return found;
}

/// Whether a database of this cluster has that name, and a relay.
Result<bool> HasLiveOriginal(const BackupOptions& options, AdminSession& session,
                             const std::string& name) {
  const Result<Json> declared = DeclaredKeyspace(options.cluster, name);
  if (!declared && declared.error().code == ErrorCode::kNoKeyspace) return false;
  if (!declared) return std::unexpected(declared.error());
  return UsesEffects({.session = session, .cluster = options.cluster}, *declared);
}

/// Also prints what it means for the effects of transactions.
Result<EffectsCut> PlanEffects(const BackupOptions& options, AdminSession& session,
                               OpenBackup& backup,
                               const std::vector<const BackedUpKeyspace*>& keyspaces,
                               const BackupMoment& at) {
  if (keyspaces.empty()) return EffectsCut();
  const BackedUpKeyspace& first = *keyspaces.front();
  if (!options.table.empty()) {
    if (HasEffects(first.declared)) {
      fmt::print(stderr,
                 "Note: only the table is restored. The records, events and consumed offsets of "
                 "its transactions stay as they are now.\n");
    }
    return EffectsCut();
  }
  if (!options.as.empty() && options.as != first.name) {
    if (!HasEffects(first.declared)) return EffectsCut();
    COT_ASSIGN(const bool beside, HasLiveOriginal(options, session, first.name));
    if (beside) {
      fmt::print(stderr,
                 "Note: '{}' delivers its own effects, so the copy gets none that were pending. "
                 "It keeps the consumed offsets.\n",
                 first.name);
      if (!options.at.empty()) COT_TRY(CheckArchivedMoment(first, at));
      return CutWithoutPendingEffects(backup, first, at.at_ms);
    }
  }
  using Time = EffectsGoal::Time;
  COT_ASSIGN(EffectsCut cut,
             ChooseEffectsCut(backup, keyspaces,
                              {options.at.empty() ? Time::kEarliest : Time::kGiven, at.at_ms}));
  fmt::print(stderr, "{}", EffectsCutText(cut));
  for (const std::string& warning : cut.warnings) fmt::print(stderr, "Warning: {}\n", warning);
  return cut;
}

Result<RestoreSpec> RestoreSpecOf(const BackupOptions& options, BackgroundPause& background) {
  COT_ASSIGN(const std::uint64_t rate, options.restore_rate.empty()
                                           ? Result<std::uint64_t>(0)
                                           : ParseBytes(options.restore_rate));
  return RestoreSpec{.cluster = options.cluster,
                     .pause = background,
                     .replace = options.replace,
                     .replicas = options.replicas,
                     .bytes_per_second = rate,
                     .bucket = options.bucket,
                     .table = options.table,
                     .skip_foreign_keys = options.skip_foreign_keys,
                     .ignore_placement = options.ignore_placement,
                     .stage_anywhere = options.stage_anywhere,
                     .scratch = options.scratch};
}

/// Returns the names of what it has restored. Clears `sound` if a salvaged database has a fault.
Result<Json> RestoreData(const BackupOptions& options, AdminSession& session, OpenBackup& backup,
                         bool& sound) {
  COT_ASSIGN(const BackupMoment at,
             options.at.empty() ? Result<BackupMoment>() : ParseMoment(options.at));
  COT_ASSIGN(const auto keyspaces, KeyspacesToRestore(options, backup.manifest, at.at_ms));
  COT_ASSIGN(const EffectsCut cut, PlanEffects(options, session, backup, keyspaces, at));
  // It lasts until all keyspaces are back, since a saga or a view in one writes to others.
  BackgroundPause background(options.cluster);
  COT_ASSIGN(RestoreSpec spec, RestoreSpecOf(options, background));
  COT_ASSIGN(const Json users, RestoreAccess(options, backup.manifest, keyspaces, at));
  const std::string selected = options.bucket + options.table;
  Json restored = Json::Array();
  std::vector<std::string> by_range;
  for (const BackedUpKeyspace* const from : keyspaces) {
    const std::string& to = options.as.empty() && selected.empty() ? from->name : options.as;
    if (options.at.empty() && !IsArchiveUsedUp(cut, *from))
      fmt::print(stderr, "{}", UnusedArchiveText(*from));
    const auto restore_access = [&options, &users, from](bool narrow) {
      return users.IsNull() ? Ok()
                            : RestoreDatabaseAccess(options.cluster, users, from->name, narrow);
    };
    spec.before_swap = [restore_access](std::int64_t) { return restore_access(/*narrow=*/true); };
    Result<std::string> done;
    if (cut.members.contains(from)) {
      done = RestoreAtCut(spec, session, backup, *from, to, cut, options.scratch);
    } else {
      // A cache that is no member has no archived writes, and may have no archive.
      done = options.at.empty() || std::ranges::count(cut.caches, from) > 0
                 ? RestoreSelected(spec, session, backup, *from, to)
                 : RestorePast(spec, session, backup, *from, to, at, options.scratch);
    }
    // "Not applied" would deny the keyspaces before it.
    if (!done && !restored.items().empty()) done.error().outcome = Outcome::kUnknown;
    if (!done) return std::unexpected(done.error());
    COT_TRY(restore_access(/*narrow=*/false));
    if (users.IsNull() && to == from->name && selected.empty())
      COT_TRY(RestoreOldTableGrants(options.cluster, backup.manifest.users, to));
    if (options.format == OutputFormat::kText) {
      fmt::print("{}", *done);
    } else if (!selected.empty()) {
      fmt::print(stderr, "{}", *done);  // it may say what was left out
    }
    restored.Push(to.empty() ? selected : to);
    if (selected.empty() && !RepairSalvagedSql(options.cluster, *from, to)) sound = false;
    if (selected.empty() && from->declared["partition"].Text() == "range") by_range.push_back(to);
    if (selected.empty()) continue;
    for (const std::string& warning : from->warnings)
      fmt::print(stderr, "Warning: {}: {}\n", from->name, warning);
  }
  background.End();
  const std::string views = ResumeViews(options.cluster, by_range);
  if (options.format == OutputFormat::kText) fmt::print("{}", views);
  return restored;
}

Result<ClusterRestoreReport> RestoreParts(const BackupOptions& options, AdminSession& session,
                                          OpenBackup& backup) {
  ClusterRestoreReport report;
  COT_ASSIGN(report.restored, RestoreData(options, session, backup, report.sound));
  if (!options.settings && !options.everything) return report;
  NoteArchived(backup.manifest.settings, "settings");
  Result<std::string> told = RestoreSettings(options.cluster, backup.manifest);
  if (!told && !report.restored.items().empty()) told.error().outcome = Outcome::kUnknown;
  if (!told) return std::unexpected(told.error());
  fmt::print(ProgressStream(options), "{}", *told);
  return report;
}

Result<ClusterRestoreReport> RestoreEverything(const BackupOptions& options, AdminSession& session,
                                               OpenBackup& backup) {
  COT_ASSIGN(const BackupMoment at,
             options.at.empty() ? Result<BackupMoment>() : ParseMoment(options.at));
  if (!options.at.empty() && at.at_ms == 0)
    return Fail(ErrorCode::kInvalidArgument, "With --everything, --at takes only a time.");
  BackgroundPause background(options.cluster);
  COT_ASSIGN(const RestoreSpec spec, RestoreSpecOf(options, background));
  return RestoreWholeCluster(spec, session, backup,
                             {.goal = {.at_ms = at.at_ms, .use_archive = !options.no_archive},
                              .scratch = options.scratch,
                              .keep_revisions = options.keep_revisions,
                              .dry_run = options.dry_run,
                              .source_had_no_auth = options.source_had_no_auth,
                              .out = ProgressStream(options)});
}

/// Replaces the directory by that of the backup in it which --latest means.
Status ChooseLatest(const Backups& backups, BackupOptions& options) {
  COT_ASSIGN(const BackupMoment at,
             options.at.empty() ? Result<BackupMoment>() : ParseMoment(options.at));
  if (at.revision != 0)
    return Fail(ErrorCode::kInvalidArgument, "With --latest, --at takes only a time.");
  std::vector<std::string> names = options.keyspaces;
  if (!options.bucket.empty()) names.emplace_back(keyspace::kFilesKeyspace);
  COT_ASSIGN(options.dir,
             LatestBackupIn(*backups.places, options.dir, backups.key, names, at.at_ms));
  fmt::print(stderr, "Restoring from {}.\n", options.dir);
  return Ok();
}

}  // namespace

int RunRestore(const BackupOptions& given) {
  BackupOptions options = given;
  const Status valid = CheckRestoreOptions(options);
  if (!valid) return Complain(valid.error());
  const Result<Backups> backups = BeginAt(options);
  if (!backups) return Complain(backups.error());
  const Status chosen = options.latest ? ChooseLatest(*backups, options) : Ok();
  if (!chosen) return Complain(chosen.error());
  const auto backup = Opened(*backups, options);
  if (!backup) return Complain(backup.error());
  const BackupManifest& manifest = (*backup)->manifest;
  const Status restorable = CheckSourceVersion(options.cluster, manifest);
  if (!restorable) return Complain(restorable.error());
  const auto report = RestoresWholeCluster(options)
                          ? RestoreEverything(options, *backups->session, **backup)
                          : RestoreParts(options, *backups->session, **backup);
  // Also after an error, since some of the backup may be restored.
  if (!options.dry_run) RestartMigrations(options.cluster);
  const bool incomplete = RestoresAllKeyspaces(options) && !manifest.complete;
  if (incomplete) {
    for (const std::string& omission : OmissionsOf(manifest)) fmt::print(stderr, "{}\n", omission);
  }
  if (RestoresAllKeyspaces(options)) fmt::print(stderr, "{}", SkippedText(manifest));
  if (!report) return Complain(report.error());
  if (options.format == OutputFormat::kJson) {
    Json document = Json::Object();
    document.Set("restored", report->restored);
    if (!report->plan.IsNull()) document.Set("plan", report->plan);
    if (incomplete) document.Set("unreadable", UnreadableJson(manifest));
    fmt::print("{}\n", document.ToText());
  }
  return incomplete || !report->sound ? kExitCheckFailed : kExitOk;
}

void TakeRestoreOptions(Command& c, BackupOptions& o) {
  c.AddOption("--bucket", o.bucket, "restore only this bucket")->TypeName("NAME");
  c.AddOption("--table", o.table,
              "restore only this SQL or CQL table; requires exactly one --keyspace")
      ->TypeName("NAME");
  c.AddFlag("--skip-foreign-keys", o.skip_foreign_keys,
            "restore an SQL table without its foreign keys to other tables");
  c.AddOption("--rate", o.restore_rate, "maximum bytes written per second (default: no limit)")
      ->TypeName("BYTES");
  c.AddOption("--as", o.as, "restore one keyspace, bucket or table under this name")
      ->TypeName("NAME");
  c.AddOption("--at", o.at,
              "point-in-time recovery to this time (UTC) or revision; requires an archive, "
              "and --everything, --keyspace or --bucket")
      ->TypeName("TIME|REVISION");
  c.AddFlag("--latest", o.latest,
            "use the newest complete backup in the directory; with --at, the newest that covers "
            "that time");
  c.AddOption("--scratch", o.scratch, "directory for temporary files of a restore from the archive")
      ->TypeName("DIRECTORY")
      ->ShowDefault();
  c.AddOption("--replicas", o.replicas,
              "replica count of the restored keyspaces (default: as in the backup if it was chosen "
              "there, else this cluster's default)")
      ->InRange(1, 7);
  c.AddFlag("--ignore-placement", o.ignore_placement,
            "do not restore placements, for a cluster with other data centers");
  c.AddFlag("--stage-anywhere", o.stage_anywhere,
            "let the bytes of confined buckets pass through other data centers during the restore");
  c.AddFlag("--replace", o.replace,
            "replace a keyspace of the same name once its restore has succeeded, and users that "
            "conflict with restored ones");
  c.AddFlag("--users", o.users,
            "restore the users, roles and grants that do not exist in the cluster");
  c.AddFlag("--settings", o.settings,
            "restore run-time settings, quotas, certificate revocations and backup schedules");
  c.AddFlag("--everything", o.everything,
            "restore users, all keyspaces and settings, to the end of the archive; resumes an "
            "interrupted restore");
  c.AddFlag("--no-archive", o.no_archive, "with --everything, restore only the backup");
  c.AddFlag("--keep-revisions", o.keep_revisions,
            "with --everything, do not raise etcd's revision above that of the lost cluster");
  c.AddFlag("--source-had-no-auth", o.source_had_no_auth,
            "state that the data needed no login, for an older backup that does not record it");
  c.AddFlag("--dry-run", o.dry_run, "with --everything, print the plan and change nothing");
}

}  // namespace coterie::cli
