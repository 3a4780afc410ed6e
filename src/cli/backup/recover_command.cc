// What is left of a cluster whose majority is lost for good, into a backup that a new one is made
// of. Nothing of the old one is changed: should its machines come back, it goes on as if nobody had
// asked.
#include <fmt/format.h>
#include <unistd.h>

#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "backup/cluster.h"
#include "backup/create.h"
#include "backup/files.h"
#include "backup/salvage.h"
#include "backup/source_version.h"
#include "base/release.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "client/listed.h"
#include "client/process.h"
#include "health/cluster_view.h"
#include "keyspace/staging.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

/// A survivor that misses it counts as lost, with the writes that only it has.
constexpr Duration kPatience = 5s;

struct RecoverOptions {
  ClusterChoice cluster;
  std::string dir;
  std::string key_file;
  bool yes = false;
};

/// What is there, what may be lost, in words that are also kept with the backup.
std::string Describe(const std::vector<SalvagePlan>& plans, const std::vector<std::string>& silent,
                     const std::vector<std::string>& refusing) {
  std::string text =
      silent.empty() ? "All nodes answered.\n"
                     : fmt::format("Of the cluster's nodes, {} did not answer.\n", Listed(silent));
  if (!refusing.empty()) {
    text += fmt::format("Running, but skipped because they require authentication: {}.\n",
                        Listed(refusing));
  }
  for (const SalvagePlan& plan : plans) {
    const std::string& name = plan.keyspace["name"].Text();
    std::vector<std::string> nodes;
    for (const BackupSource& source : plan.sources) nodes.push_back(source.name);
    text += nodes.empty() ? fmt::format("{}: LOST entirely: {}.\n", name, plan.why_lost)
                          : fmt::format(
                                "{0}: recovered from {1} ({2}); acknowledged writes that had not "
                                "reached {1} are lost.\n",
                                name, Listed(nodes), plan.moment);
  }
  return text;
}

/// Error kCancelled, kInvalidArgument.
Status Confirm(const RecoverOptions& options) {
  if (options.yes) return Ok();
  if (!IsTerminal(STDIN_FILENO)) {
    return Fail(ErrorCode::kInvalidArgument,
                "There is no terminal to confirm the recovery. Pass --yes.");
  }
  fmt::print(stderr, "Write this state as a backup to {}? Type 'recover': ", options.dir);
  std::string typed;
  std::getline(std::cin, typed);
  if (typed == "recover") return Ok();
  return Fail(ErrorCode::kCancelled, "The confirmation did not match; nothing was done.");
}

/// Prints the outcome of each keyspace, and adds it to the backup's note. Returns the keyspaces
/// that are lost in whole or in part.
std::vector<std::string> SaveKeyspaces(AdminSession& session, const RecoverOptions& options,
                                       const std::vector<SalvagePlan>& plans, OpenBackup& backup) {
  std::vector<std::string> incomplete;
  for (const SalvagePlan& plan : plans) {
    const std::string& name = plan.keyspace["name"].Text();
    if (plan.sources.empty()) {
      incomplete.push_back(name);
      continue;
    }
    Result<BackedUpKeyspace> saved = Salvage(session, options.cluster, plan, backup);
    if (!saved || saved->partial) incomplete.push_back(name);
    std::string outcome;
    if (saved) {
      outcome = fmt::format("Saved {}{}: {} records.\n", name, saved->partial ? " IN PART" : "",
                            saved->digest().records + saved->digest().passing);
      for (const std::string& warning : saved->warnings) outcome += fmt::format("  {}\n", warning);
      backup.manifest.keyspaces.push_back(std::move(*saved));
    } else {
      outcome = fmt::format("FAILED to save {}: {}\n", name, Describe(saved.error()));
    }
    fmt::print("{}", outcome);
    backup.manifest.note += outcome;
  }
  return incomplete;
}

/// The highest active version that a node knows of. Errors: as CheckSupportedVersion.
Result<std::uint32_t> VersionOfSurvivors(const std::vector<NodeView>& nodes) {
  std::int64_t version = 0;
  for (const NodeView& node : nodes) {
    if (node.report && node.standing != Standing::kOutside)
      version = std::max(version, node.report->raw["active_version"].Int());
  }
  COT_TRY(CheckSupportedVersion(static_cast<std::uint32_t>(version)));
  return static_cast<std::uint32_t>(version);
}

/// Returns the same as SaveKeyspaces.
Result<std::vector<std::string>> RecoverInto(const RecoverOptions& options) {
  COT_ASSIGN(const BackupKey key, ReadBackupKey(options.key_file));
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(options.cluster, kPatience));
  COT_ASSIGN(const Json map, NewestMapOf(nodes, "/keyspaces", kPatience));
  COT_ASSIGN(const std::uint32_t version, VersionOfSurvivors(nodes));
  const ClusterView view = Judge(nodes, map["keyspaces"]);
  if (view.AllServed()) {
    return Fail(ErrorCode::kInvalidArgument,
                "Every keyspace is available, so no recovery is needed. Use `coterie backup "
                "create`, which loses nothing.");
  }
  COT_TRY(CheckBackupKey(nodes, key));
  COT_ASSIGN(const auto session, AdminSession::Open());
  BackupPlaces places(session->world());
  COT_ASSIGN(const std::vector<std::string> there, places.List(options.dir));
  if (!there.empty())
    return Fail(ErrorCode::kNotEmpty, options.dir + " is not empty. Choose another directory.");
  std::vector<std::string> silent, refusing;
  std::vector<NodeView> survivors;
  for (const NodeView& node : nodes) {
    if (node.standing == Standing::kOutside) continue;
    if (node.report) {
      survivors.push_back(node);
      continue;
    }
    const bool refuses = node.report.error().code == ErrorCode::kPermissionDenied;
    (refuses ? refusing : silent).push_back(node.name);
  }
  std::vector<SalvagePlan> plans;
  for (const Json& keyspace : map["keyspaces"].items()) {
    if (keyspace::IsStaged(keyspace["name"].Text())) continue;
    plans.push_back(PlanSalvage(*session, survivors, keyspace));
  }
  const std::string told = Describe(plans, silent, refusing);
  fmt::print("{}", told);
  COT_TRY(Confirm(options));
  Random& random = session->world().random();
  BackupManifest begun{.id = random.Next() | 1,
                       .cluster = view.cluster,
                       .version = std::string(kReleaseVersion),
                       .begun_s = DateNow(),
                       .note = told,
                       .keyspaces = {},
                       .source_version = version};
  if (!key.secret.empty()) begun.salt = fmt::format("{:016x}{:016x}", random.Next(), random.Next());
  begun.authentication = !refusing.empty() || HasAuthentication(options.cluster).value_or(true);
  OpenBackup backup(places, options.dir, key, std::move(begun));
  const std::vector<std::string> incomplete = SaveKeyspaces(*session, options, plans, backup);
  // What keyspaces held is saved by now: that must not be lost for the rest.
  const Status rest = CopyCluster(options.cluster, backup.manifest);
  if (!rest) fmt::print(stderr, "Skipped users or settings: {}\n", Describe(rest.error()));
  backup.manifest.complete = true;
  COT_TRY(WriteManifest(places, options.dir, backup.manifest, key));
  return incomplete;
}

int Recover(const RecoverOptions& options) {
  const Result<std::vector<std::string>> incomplete = RecoverInto(options);
  if (!incomplete) return Complain(incomplete.error());
  fmt::print(
      "Wrote the backup and this report to {0}. Stop the remaining nodes, start a new cluster with "
      "new data\ndirectories, and run there: coterie backup restore {0} --everything{1}\n",
      options.dir, options.key_file.empty() ? "" : " --key-file " + options.key_file);
  if (incomplete->empty()) return kExitOk;
  fmt::print(stderr,
             "Data is or may be missing from: {}. Compare it with your last regular backup.\n",
             Listed(*incomplete));
  return kExitCheckFailed;
}

}  // namespace

void AddRecover(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "recover", "Salvage a backup from a cluster that has permanently lost its quorum.");
  command->SetFooter(
      "Reports what may be lost, asks for confirmation and writes a backup to restore into a new "
      "cluster.\nThe old cluster is not changed. Start the surviving nodes first; they do not need "
      "a quorum.\nExits with 8 if a keyspace could not be saved, or only in part; the rest is "
      "saved.");
  const auto options = std::make_shared<RecoverOptions>();
  command->AddOption("directory", options->dir, "backup directory to create, or s3://BUCKET/PREFIX")
      ->Required();
  command
      ->AddOption("--key-file", options->key_file,
                  "encrypt the backup with the key in this file, so that it can keep passwords")
      ->TypeName("FILE");
  command->AddFlag("--yes", options->yes, "do not ask for confirmation");
  AddClusterChoice(*command, options->cluster);
  command->OnChosen([&run, options] { run = [options] { return Recover(*options); }; });
}

}  // namespace coterie::cli
