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
#include "backup/copy.h"
#include "backup/files.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "client/listed.h"
#include "client/process.h"
#include "client/version.h"
#include "health/cluster_view.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

constexpr Duration kPatience = 1s;
constexpr Duration kBeginPatience = 10s;

struct RecoverOptions {
  ClusterChoice cluster;
  std::string dir;
  bool yes = false;
};

/// What is left of one keyspace: on which node, or why nowhere.
struct Left {
  Json keyspace;
  std::string node;
  std::string moment;
  std::string why_not;
};

/// The node whose replica is the furthest.
Left FindLeft(AdminSession& session, const std::vector<NodeView>& nodes, const Json& keyspace) {
  Left left{.keyspace = keyspace, .why_not = "no reachable node has a replica"};
  std::int64_t furthest = -1;
  for (const NodeView& node : nodes) {
    if (!node.report) continue;
    const std::string path = fmt::format("/keyspaces/{}/backup", keyspace["name"].Text());
    const auto begun = session.Ask(
        {.node = node.admin, .method = "POST", .path = path, .query = "alone=1"}, kBeginPatience);
    if (!begun) {
      if (begun.error().code != ErrorCode::kNotReplica) left.why_not = begun.error().message;
      continue;
    }
    const Json cut = Json::Parse(*begun).value_or(Json());
    (void)session.Ask({.node = node.admin,
                       .method = "POST",
                       .path = path,
                       .query = fmt::format("cut={}&end=1", cut["cut"].Text())},
                      kPatience);
    if (cut["revision"].Int() <= furthest) continue;
    furthest = cut["revision"].Int();
    left.node = node.name;
    left.moment = cut["moment"].Text();
  }
  return left;
}

/// What is there, what may be lost, in words that are also kept with the backup.
std::string Describe(const std::vector<Left>& all, const std::vector<std::string>& silent,
                     const std::vector<std::string>& refusing) {
  std::string text =
      silent.empty() ? "All nodes answered.\n"
                     : fmt::format("Of the cluster's nodes, {} did not answer.\n", Listed(silent));
  if (!refusing.empty()) {
    text += fmt::format("Running, but skipped because they require authentication: {}.\n",
                        Listed(refusing));
  }
  for (const Left& left : all) {
    const std::string& name = left.keyspace["name"].Text();
    text += left.node.empty() ? fmt::format("{}: LOST entirely: {}.\n", name, left.why_not)
                              : fmt::format(
                                    "{}: recovered from {} ({}); acknowledged writes that had not "
                                    "reached {} are lost.\n",
                                    name, left.node, left.moment, left.node);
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

Status RecoverInto(const RecoverOptions& options) {
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodes(options.cluster, kPatience));
  COT_ASSIGN(const Json map, NewestMapOf(nodes, "/keyspaces", kPatience));
  const ClusterView view = Judge(nodes, map["keyspaces"]);
  if (view.AllServed()) {
    return Fail(ErrorCode::kInvalidArgument,
                "Every keyspace is available, so no recovery is needed. Use `coterie backup "
                "create`, which loses nothing.");
  }
  COT_ASSIGN(const auto session, AdminSession::Open());
  BackupPlaces places(session->world());
  COT_ASSIGN(const std::vector<std::string> there, places.List(options.dir));
  if (!there.empty())
    return Fail(ErrorCode::kNotEmpty, options.dir + " is not empty. Choose another directory.");
  std::vector<std::string> silent, refusing;
  for (const NodeView& node : nodes) {
    if (node.report || node.standing == Standing::kOutside) continue;
    const bool refuses = node.report.error().code == ErrorCode::kPermissionDenied;
    (refuses ? refusing : silent).push_back(node.name);
  }
  std::vector<Left> all;
  for (const Json& keyspace : map["keyspaces"].items()) {
    all.push_back(FindLeft(*session, nodes, keyspace));
  }
  const std::string told = Describe(all, silent, refusing);
  fmt::print("{}", told);
  COT_TRY(Confirm(options));
  BackupManifest begun{.id = session->world().random().Next() | 1,
                       .cluster = view.cluster,
                       .version = std::string(kVersion),
                       .begun_s = DateNow(),
                       .note = told,
                       .keyspaces = {}};
  OpenBackup backup(places, options.dir, {}, std::move(begun));
  for (const Left& left : all) {
    if (left.node.empty()) continue;
    const BackupCopy copy{.session = *session, .cluster = options.cluster, .alone = left.node};
    COT_ASSIGN(BackedUpKeyspace copied, CopyOut(copy, left.keyspace, &backup));
    backup.manifest.keyspaces.push_back(std::move(copied));
  }
  // What keyspaces held is saved by now: that must not be lost for the rest.
  const Status rest = CopyCluster(options.cluster, backup.manifest);
  if (!rest) fmt::print(stderr, "Skipped users or settings: {}\n", Describe(rest.error()));
  backup.manifest.complete = true;
  return WriteManifest(places, options.dir, backup.manifest);
}

int Recover(const RecoverOptions& options) {
  const Status done = RecoverInto(options);
  if (!done) return Complain(done.error());
  fmt::print(
      "Wrote the backup and this report to {0}. Stop the remaining nodes, start a new cluster with "
      "new data\ndirectories, and run there: coterie backup restore {0}\n",
      options.dir);
  return kExitOk;
}

}  // namespace

void AddRecover(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "recover", "Salvage a backup from a cluster that has permanently lost its quorum.");
  command->SetFooter(
      "Reports what may be lost, asks for confirmation and writes a backup to restore into a new "
      "cluster.\nThe old cluster is not changed. Start the surviving nodes first; they do not need "
      "a quorum.");
  const auto options = std::make_shared<RecoverOptions>();
  command->AddOption("directory", options->dir, "backup directory to create, or s3://BUCKET/PREFIX")
      ->Required();
  command->AddFlag("--yes", options->yes, "do not ask for confirmation");
  AddClusterChoice(*command, options->cluster);
  command->OnChosen([&run, options] { run = [options] { return Recover(*options); }; });
}

}  // namespace coterie::cli
