#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backup/archive.h"
#include "backup/create.h"
#include "backup/destination.h"
#include "backup/files.h"
#include "backup/grace_holds.h"
#include "backup/restore.h"
#include "backup/text.h"
#include "cli/backup/restore_command.h"
#include "cli/backup/schedule_command.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "client/listed.h"
#include "client/process.h"
#include "keyspace/staging.h"

namespace coterie::cli {
namespace {

void Print(const BackupOptions& options, const BackupManifest& manifest) {
  fmt::print("{}", options.format == OutputFormat::kJson
                       ? ToJson(manifest, options.dir).ToText(/*indented=*/true) + "\n"
                       : ToText(manifest, options.dir));
}

Result<Backups> Begin(const BackupOptions& options) {
  COT_ASSIGN(BackupKey key, ReadBackupKey(options.key_file));
  COT_ASSIGN(auto session, AdminSession::Open());
  auto places = std::make_unique<BackupPlaces>(session->world(), options.endpoint_url);
  return Backups{std::move(session), std::move(places), std::move(key)};
}

int Create(const BackupOptions& options) {
  const Result<std::uint64_t> rate = ParseBytes(options.rate);
  if (!rate) return Complain(rate.error());
  const Result<Backups> backups = BeginAt(options);
  if (!backups) return Complain(backups.error());
  BackupPlaces& places = *backups->places;
  BackupSpec spec{.cluster = options.cluster,
                  .dir = options.dir,
                  .since = options.since,
                  .keyspaces = options.keyspaces,
                  .bytes_per_second = *rate,
                  .key = backups->key};
  // `backup archive` may follow, and needs the writes since each keyspace's copy began.
  GraceHolds holds(options.cluster, "backup");
  spec.before_copy = [&holds](const BackupManifest&, const Json& declared) {
    holds.Hold(declared, /*from=*/1);
  };
  spec.after_copy = [&holds](const BackedUpKeyspace& copied) {
    holds.Hold(copied.declared, copied.moment().since());
  };
  places.between_blocks = [&holds] { holds.RenewIfDue(); };
  const Result<BackupManifest> made = CreateBackup(spec, *backups->session, places);
  places.between_blocks = nullptr;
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
                         const BackupArchive& archive) {
  const std::vector<std::string> archived = archive.keyspaces();
  constexpr Duration kMapTimeout = 10s;
  COT_ASSIGN(const Json map, NewestMap(options.cluster, "/keyspaces", kMapTimeout));
  std::vector<std::string> left_out;
  std::vector<std::string> missing;
  for (const Json& keyspace : map["keyspaces"].items()) {
    const std::string& name = keyspace["name"].Text();
    if (std::ranges::count(archived, name) > 0) continue;
    if (archive.WillAdopt(keyspace) || keyspace::IsStaged(name)) continue;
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
  const Result<std::vector<NodeView>> nodes = FindNodesWithRetry(options.cluster, 2s);
  if (!nodes) return Complain(nodes.error());
  const Status encrypted = CheckBackupKey(*nodes, backups->key);
  if (!encrypted) return Complain(encrypted.error());
  const BackupCopy copy{.session = *backups->session, .cluster = options.cluster};
  BackupArchive archive(copy, **backup);
  const Status added = archive.Add(options.keyspaces);
  if (!added) return Complain(added.error());
  const Status reported = ReportNotArchived(options, (*backup)->manifest, archive);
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

}  // namespace

Result<Backups> BeginAt(const BackupOptions& options) {
  constexpr int kBehindServers = 10;
  (void)::nice(kBehindServers);  // threads that begin later inherit it; refused: as fast as others
  COT_TRY(NodesOf(options.cluster));  // its certificates
  return Begin(options);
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
  coterie backup restore /backups --latest --everything --dry-run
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
                  "Restore a whole cluster, some keyspaces, or one bucket or table.", RunRestore,
                  [](Command& c, BackupOptions& o) {
                    TakeCluster(c, o);
                    TakeRestoreOptions(c, o);
                  });
  AddBackupSchedules(*command, run);
}

}  // namespace coterie::cli
