#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "backup/archive.h"
#include "backup/cluster.h"
#include "backup/create.h"
#include "backup/destination.h"
#include "backup/files.h"
#include "backup/past.h"
#include "backup/restore.h"
#include "backup/sql_repair.h"
#include "backup/text.h"
#include "cli/backup/schedule_command.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "client/listed.h"
#include "client/process.h"
#include "keyspace/files.h"
#include "keyspace/streams.h"

namespace coterie::cli {
namespace {

struct BackupOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string dir;
  std::vector<std::string> keyspaces;
  std::string rate = "24MiB";
  std::string since;
  std::string key_file;
  std::string endpoint_url;
  std::string as;
  std::string bucket;
  std::string table;
  bool skip_foreign_keys = false;
  std::string restore_rate;  ///< "": no limit
  std::string at;            ///< "": as the backup has it
  std::string scratch = ".";
  bool latest = false;
  bool replace = false;
  bool stage_anywhere = false;
  bool ignore_placement = false;
  std::uint32_t replicas = 0;  ///< of keyspaces that are made; 0: as many as they had
  // What comes back beside the keyspaces that are named, or instead.
  bool users = false;
  bool settings = false;
  bool everything = false;
};

void Print(const BackupOptions& options, const BackupManifest& manifest) {
  fmt::print("{}", options.format == OutputFormat::kJson
                       ? ToJson(manifest, options.dir).ToText(/*indented=*/true) + "\n"
                       : ToText(manifest, options.dir));
}

/// What a command on backups works with.
struct Backups {
  std::unique_ptr<AdminSession> session;
  std::unique_ptr<BackupPlaces> places;
  BackupKey key;
};
Result<Backups> Begin(const BackupOptions& options) {
  COT_ASSIGN(BackupKey key, ReadBackupKey(options.key_file));
  COT_ASSIGN(auto session, AdminSession::Open());
  auto places = std::make_unique<BackupPlaces>(session->world(), options.endpoint_url);
  return Backups{std::move(session), std::move(places), std::move(key)};
}

/// The same, for what also speaks to a cluster. Its nodes come first where they are on this
/// machine.
Result<Backups> BeginAt(const BackupOptions& options) {
  constexpr int kBehindServers = 10;
  (void)::nice(kBehindServers);  // threads that begin later inherit it; refused: as fast as others
  COT_TRY(NodesOf(options.cluster));  // its certificates
  return Begin(options);
}

int Create(const BackupOptions& options) {
  const Result<std::uint64_t> rate = ParseBytes(options.rate);
  if (!rate) return Complain(rate.error());
  const Result<Backups> backups = BeginAt(options);
  if (!backups) return Complain(backups.error());
  BackupPlaces& places = *backups->places;
  const Result<BackupManifest> made = CreateBackup({.cluster = options.cluster,
                                                    .dir = options.dir,
                                                    .since = options.since,
                                                    .keyspaces = options.keyspaces,
                                                    .bytes_per_second = *rate,
                                                    .key = backups->key},
                                                   *backups->session, places);
  EndProgress();
  if (!made) {
    const int code = Complain(made.error());
    const auto begun = ReadManifest(places, options.dir, backups->key);
    if (begun && !begun->complete) {
      fmt::print(stderr, "The partial backup in {} is kept. Run the same command to resume it.\n",
                 options.dir);
    }
    return code;
  }
  Print(options, *made);
  if (!made->unreadable.empty()) {
    std::vector<std::string> names;
    names.reserve(made->unreadable.size());
    for (const BackupManifest::Unreadable& each : made->unreadable) names.push_back(each.name);
    fmt::print(stderr,
               "The backup lacks these unreadable keyspaces: {}. The rest is saved. Run the same "
               "command to add them when they are available.\n",
               Listed(names));
    return kExitCheckFailed;
  }
  if (std::ranges::none_of(made->keyspaces, &BackedUpKeyspace::partial)) return kExitOk;
  fmt::print(stderr, "The backup lacks the unreadable objects that it lists. The rest is saved.\n");
  return kExitCheckFailed;
}

/// `dir`, or the backups directly in it. Errors: as BackupPlace.
Result<std::vector<std::string>> BackupsIn(BackupPlaces& places, const std::string& dir) {
  const auto is_one = [&places](const std::string& path) {
    const auto read = ReadManifest(places, path);
    return read || read.error().code != ErrorCode::kNotFound;
  };
  if (is_one(dir)) return std::vector{dir};
  COT_ASSIGN(const std::vector<std::string> all, places.List(dir));
  std::vector<std::string> found;
  std::ranges::copy_if(all, std::back_inserter(found), is_one);
  return found;
}

int ListBackups(const BackupOptions& options) {
  const Result<Backups> backups = Begin(options);
  if (!backups) return Complain(backups.error());
  BackupPlaces& places = *backups->places;
  const Result<std::vector<std::string>> dirs = BackupsIn(places, options.dir);
  if (!dirs) return Complain(dirs.error());
  if (dirs->empty()) return Complain(ReadManifest(places, options.dir).error());
  Json all = Json::Array();
  int code = kExitOk;
  for (const std::string& dir : *dirs) {
    const Result<BackupManifest> manifest = ReadManifest(places, dir, backups->key);
    if (!manifest) {
      code = Complain(manifest.error());
    } else if (options.format == OutputFormat::kJson) {
      all.Push(ToJson(*manifest, dir));
    } else {
      fmt::print("{}", ToText(*manifest, dir));
    }
  }
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", all.ToText(/*indented=*/true));
  return code;
}

Result<std::unique_ptr<OpenBackup>> Opened(const Backups& backups, const BackupOptions& options) {
  COT_ASSIGN(auto backup, OpenBackup::Open(*backups.places, options.dir, backups.key));
  if (!backups.key.secret.empty() && backup->manifest.salt.empty()) {
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("{} is not encrypted, so --key-file cannot authenticate it. Omit "
                            "--key-file to use it anyway.",
                            options.dir));
  }
  return backup;
}

int Verify(const BackupOptions& options) {
  const Result<Backups> backups = Begin(options);
  if (!backups) return Complain(backups.error());
  const auto backup = Opened(*backups, options);
  if (!backup) return Complain(backup.error());
  const Result<std::vector<std::string>> found = DamageOf(**backup);
  if (!found) return Complain(found.error());
  const std::vector<std::string>& damage = *found;
  fmt::print(stderr, "{}", SkippedText((*backup)->manifest));
  if (options.format == OutputFormat::kJson) {
    Json list = Json::Array();
    for (const std::string& one : damage) list.Push(one);
    Json document = Json::Object();
    document.Set("sound", damage.empty()).Set("damage", std::move(list));
    fmt::print("{}\n", document.ToText(/*indented=*/true));
  } else {
    for (const std::string& one : damage) fmt::print("{}\n", one);
    if (damage.empty()) fmt::print("{} is sound and complete.\n", options.dir);
  }
  return damage.empty() ? kExitOk : kExitCheckFailed;
}

/// Names the keyspaces that get no point-in-time recovery from this archive, with the reason.
Status ReportNotArchived(const BackupOptions& options, const BackupManifest& manifest,
                         const std::vector<std::string>& archived) {
  constexpr Duration kMapTimeout = 10s;
  COT_ASSIGN(const Json map, NewestMap(options.cluster, "/keyspaces", kMapTimeout));
  std::vector<std::string> left_out;
  std::vector<std::string> missing;
  for (const Json& keyspace : map["keyspaces"].items()) {
    const std::string& name = keyspace["name"].Text();
    if (std::ranges::count(archived, name) > 0) continue;
    (manifest.Find(name) == nullptr ? missing : left_out).push_back(name);
  }
  if (!left_out.empty()) {
    fmt::print(stderr, "Not archived, and restorable only as of the backup ({}): {}.\n",
               options.keyspaces.empty() ? "no ordered change log" : "not named by --keyspace",
               Listed(left_out));
  }
  if (!missing.empty())
    fmt::print(stderr, "Not archived, and not in the backup: {}.\n", Listed(missing));
  return Ok();
}

int Archive(const BackupOptions& options) {
  SignalWatch signals;  // before there are other threads, which would end the process
  const Result<Backups> backups = BeginAt(options);
  if (!backups) return Complain(backups.error());
  const auto backup = Opened(*backups, options);
  if (!backup) return Complain(backup.error());
  const BackupCopy copy{.session = *backups->session, .cluster = options.cluster};
  BackupArchive archive(copy, **backup);
  const Status added = archive.Add(options.keyspaces);
  if (!added) return Complain(added.error());
  const Status reported = ReportNotArchived(options, (*backup)->manifest, archive.keyspaces());
  if (!reported) return Complain(reported.error());
  if (archive.keyspaces().empty()) {
    return Complain(Error{ErrorCode::kUnimplemented, Outcome::kNotApplied,
                          "No keyspace of the backup has an ordered change log to archive."});
  }
  fmt::print(stderr, "Archiving writes to {} in {} until interrupted.\n",
             Listed(archive.keyspaces()), options.dir);
  const Status done = archive.FollowUntilStopped(signals);
  return done ? kExitOk : Complain(done.error());
}

/// What is not in keyspaces. Users come last: from then on this command may have to be one.
Status RestoreCluster(const BackupOptions& options, const BackupManifest& manifest) {
  std::FILE* const out = options.format == OutputFormat::kText ? stdout : stderr;
  if (options.settings || options.everything) {
    COT_ASSIGN(const std::string told, RestoreSettings(options.cluster, manifest));
    fmt::print(out, "{}", told);
  }
  if (options.users || options.everything) {
    COT_ASSIGN(const std::string told, RestoreUsers(options.cluster, manifest));
    fmt::print(out, "{}", told);
  }
  return Ok();
}

/// The names of the views that these keyspaces hold, whether built or half built. A copy of a view
/// under another name is none.
Result<std::set<std::string>> ViewsAmong(const ClusterChoice& cluster,
                                         const std::vector<std::string>& keyspaces) {
  std::set<std::string> views;
  for (const std::string& keyspace : keyspaces) {
    const Result<Json> shown =
        AskCluster(cluster, {.method = "GET", .path = "/views/" + keyspace}, kChangePatience);
    if (!shown && shown.error().code == ErrorCode::kNoView) continue;
    if (!shown) return std::unexpected(shown.error());
    for (const Json& view : (*shown)["views"].items()) {
      const std::string& name = view["name"].Text();
      const bool own = keyspace == name || keyspace == name + "--next";
      if (own && view["keyspace"].Text() == keyspace) views.insert(name);
    }
  }
  return views;
}

/// Has restored views follow their sources again. The data is back even if this fails.
void ResumeViews(const BackupOptions& options, const std::vector<std::string>& keyspaces) {
  const Result<std::set<std::string>> views = ViewsAmong(options.cluster, keyspaces);
  if (!views) {
    fmt::print(stderr,
               "Warning: restored views, if any, are not updated until you run `coterie view "
               "rebuild NAME`. {}\n",
               Describe(views.error()));
    return;
  }
  for (const std::string& name : *views) {
    const Result<Json> begun =
        AskCluster(options.cluster, {.method = "POST", .path = "/views/" + name, .body = "{}"},
                   kChangePatience);
    if (!begun) {
      fmt::print(
          stderr,
          "Warning: view '{0}' is not updated until you run `coterie view rebuild {0}`. {1}\n",
          name, Describe(begun.error()));
    } else if (options.format == OutputFormat::kText) {
      fmt::print("View {} is being rebuilt from its sources.\n", name);
    }
  }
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
  if (!options.at.empty() && options.keyspaces.empty() && !bucket)
    return refuse("--at requires --keyspace or --bucket.");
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
                                                                const BackupManifest& manifest) {
  std::vector<std::string> names = options.keyspaces;
  if (!options.bucket.empty()) names.emplace_back(keyspace::kFilesKeyspace);
  if (RestoresAllKeyspaces(options)) {
    for (const BackedUpKeyspace& each : manifest.keyspaces) names.push_back(each.name);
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
    found.push_back(manifest.Find(name));
    if (found.back() != nullptr) continue;
    const bool unreadable =
        std::ranges::count(manifest.unreadable, name, &BackupManifest::Unreadable::name) > 0;
    return Fail(ErrorCode::kNoKeyspace, fmt::format("The backup has no keyspace '{}'{}.", name,
                                                    unreadable ? ": it was unreadable" : ""));
  }
  return found;
}

/// Returns the names of what it has restored. Clears `sound` if a salvaged database has a fault.
Result<Json> RestoreData(const BackupOptions& options, AdminSession& session, OpenBackup& backup,
                         bool& sound) {
  COT_ASSIGN(const auto keyspaces, KeyspacesToRestore(options, backup.manifest));
  COT_ASSIGN(const BackupMoment at,
             options.at.empty() ? Result<BackupMoment>() : ParseMoment(options.at));
  COT_ASSIGN(const std::uint64_t rate, options.restore_rate.empty()
                                           ? Result<std::uint64_t>(0)
                                           : ParseBytes(options.restore_rate));
  // It lasts until all keyspaces are back, since a saga or a view in one writes to others.
  BackgroundPause background(options.cluster);
  const RestoreSpec spec{.cluster = options.cluster,
                         .pause = background,
                         .replace = options.replace,
                         .replicas = options.replicas,
                         .bytes_per_second = rate,
                         .bucket = options.bucket,
                         .table = options.table,
                         .skip_foreign_keys = options.skip_foreign_keys,
                         .ignore_placement = options.ignore_placement,
                         .stage_anywhere = options.stage_anywhere};
  const std::string selected = options.bucket + options.table;
  Json restored = Json::Array();
  std::vector<std::string> by_range;
  for (const BackedUpKeyspace* const from : keyspaces) {
    const std::string& to = options.as.empty() && selected.empty() ? from->name : options.as;
    COT_ASSIGN(const std::string done,
               options.at.empty()
                   ? RestoreSelected(spec, session, backup, *from, to)
                   : RestorePast(spec, session, backup, *from, to, at, options.scratch));
    if (options.format == OutputFormat::kText) {
      fmt::print("{}", done);
    } else if (!selected.empty()) {
      fmt::print(stderr, "{}", done);  // it may say what was left out
    }
    restored.Push(to.empty() ? selected : to);
    if (selected.empty() && !RepairSalvagedSql(options.cluster, *from, to)) sound = false;
    if (selected.empty() && from->declared["partition"].Text() == "range") by_range.push_back(to);
    if (selected.empty()) continue;
    for (const std::string& warning : from->warnings)
      fmt::print(stderr, "Warning: {}: {}\n", from->name, warning);
  }
  background.End();
  ResumeViews(options, by_range);
  return restored;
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

int Restore(const BackupOptions& given) {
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
  bool sound = true;
  Result<Json> restored = RestoreData(options, *backups->session, **backup, sound);
  if (!restored) return Complain(restored.error());
  const bool incomplete = RestoresAllKeyspaces(options) && !manifest.complete;
  if (incomplete) {
    for (const std::string& omission : OmissionsOf(manifest)) fmt::print(stderr, "{}\n", omission);
  }
  if (RestoresAllKeyspaces(options)) fmt::print(stderr, "{}", SkippedText(manifest));
  const Status cluster = RestoreCluster(options, manifest);
  if (!cluster) return Complain(cluster.error());
  if (options.format == OutputFormat::kJson) {
    Json document = Json::Object();
    document.Set("restored", std::move(*restored));
    if (incomplete) document.Set("unreadable", UnreadableJson(manifest));
    fmt::print("{}\n", document.ToText());
  }
  return incomplete || !sound ? kExitCheckFailed : kExitOk;
}

using Perform = int (*)(const BackupOptions& options);
using Take = void (*)(Command& command, BackupOptions& options);

void AddBackupAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                     Perform perform, Take take) {
  Command* command = parent.AddSubcommand(name, help);
  const auto options = std::make_shared<BackupOptions>();
  command->AddOption("directory", options->dir, "backup directory, or s3://BUCKET/PREFIX")
      ->Required();
  take(*command, *options);
  command
      ->AddOption("--key-file", options->key_file,
                  "file with the backup's encryption key: 32 bytes, or 64 hexadecimal digits")
      ->TypeName("FILE");
  command
      ->AddOption("--endpoint-url", options->endpoint_url,
                  "URL of an S3-compatible store; overrides AWS_ENDPOINT_URL")
      ->TypeName("URL");
  AddOutput(*command, options->format);
  command->OnChosen(
      [&run, options, perform] { run = [options, perform] { return perform(*options); }; });
}

void TakeCluster(Command& command, BackupOptions& options) {
  command
      .AddOption("--keyspace", options.keyspaces, "only these keyspaces; repeatable (default: all)")
      ->TypeName("NAME,...")
      ->Delimiter(',');
  AddClusterChoice(command, options.cluster);
}

void TakeRestoreOptions(Command& c, BackupOptions& o) {
  TakeCluster(c, o);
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
              "and --keyspace or --bucket")
      ->TypeName("TIME|REVISION");
  c.AddFlag("--latest", o.latest,
            "use the newest complete backup in the directory; with --at, the newest that covers "
            "that time");
  c.AddOption("--scratch", o.scratch, "directory for temporary files of --at")
      ->TypeName("DIRECTORY")
      ->ShowDefault();
  c.AddOption("--replicas", o.replicas,
              "replica count of the restored keyspaces, for a smaller cluster (default: as "
              "in the backup)")
      ->InRange(1, 7);
  c.AddFlag("--ignore-placement", o.ignore_placement,
            "do not restore placements, for a cluster with other data centers");
  c.AddFlag("--stage-anywhere", o.stage_anywhere,
            "let the bytes of confined buckets pass through other data centers during the restore");
  c.AddFlag("--replace", o.replace, "drop an existing keyspace of the same name first");
  c.AddFlag("--users", o.users,
            "restore the users, roles and grants that do not exist in the cluster");
  c.AddFlag("--settings", o.settings,
            "restore run-time settings, quotas, certificate revocations and backup schedules");
  c.AddFlag("--everything", o.everything, "restore all keyspaces, settings and users");
}

}  // namespace

void AddBackup(Command& app, Run& run) {
  Command* command = app.AddSubcommand("backup", "Create, verify and restore backups.");
  command->RequireSubcommand();
  command->SetFooter(
      R"(For s3://BUCKET/PREFIX, set AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, and
AWS_ENDPOINT_URL for a store other than Amazon S3. Point-in-time recovery, such as
`restore --keyspace main --at '2026-12-20 14:05:10'`, needs an archive: see `backup archive`, or
`backup schedule create --archive`.
Examples:
  coterie backup create /backups/monday
  coterie backup create /backups/tuesday --since /backups/monday
  coterie backup archive /backups/tuesday
  coterie backup verify /backups/tuesday
  coterie backup restore /backups/monday --keyspace main --as main-of-monday
  coterie backup restore /backups/monday --users --settings)");
  AddBackupAction(
      *command, run, "create",
      "Back up keyspaces online, each as a consistent snapshot. Resumes an interrupted backup.",
      Create, [](Command& c, BackupOptions& o) {
        TakeCluster(c, o);
        c.AddOption("--rate", o.rate,
                    "maximum bytes copied per second, to limit the impact on clients")
            ->TypeName("BYTES")
            ->ShowDefault();
        c.AddOption("--since", o.since, "create an incremental backup based on this earlier backup")
            ->TypeName("DIRECTORY");
      });
  AddBackupAction(
      *command, run, "archive",
      "Continuously archive writes to a backup's keyspaces for point-in-time recovery. Runs until "
      "interrupted.",
      Archive, TakeCluster);
  AddBackupAction(*command, run, "list", "Show a backup, or list the backups in a directory.",
                  ListBackups, [](Command&, BackupOptions&) {});
  AddBackupAction(
      *command, run, "verify",
      "Read a whole backup and report damaged files, keyspaces and keys. Exits with 8 if any are "
      "damaged.",
      Verify, [](Command&, BackupOptions&) {});
  AddBackupAction(*command, run, "restore",
                  "Restore keyspaces, or one bucket or table, into this or another cluster.",
                  Restore, TakeRestoreOptions);
  AddBackupSchedules(*command, run);
}

}  // namespace coterie::cli
