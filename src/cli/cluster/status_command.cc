#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/cluster/cluster_migrations.h"
#include "cli/cluster/status_sizes.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "client/cluster_nodes.h"
#include "client/process.h"
#include "health/cluster_view.h"

namespace coterie::cli {
namespace {

struct StatusOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string wait;  ///< "healthy": until it is
  std::string patience = "60s";
  bool watch = false;
  bool all = false;
  bool sizes = false;
};

/// Why nobody says anything, if it is that they do not talk to this command.
const Error* Distrust(const ClusterView& view) {
  if (view.AnyAnswered()) return nullptr;
  for (const NodeView& node : view.nodes) {
    const Error& why = node.report.error();
    const bool distrust = why.code == ErrorCode::kUntrusted || why.code == ErrorCode::kNeedsTls ||
                          why.code == ErrorCode::kInvalidConfig ||
                          why.code == ErrorCode::kOldFormat ||
                          why.code == ErrorCode::kPermissionDenied;
    if (distrust) return &why;
  }
  return nullptr;
}

struct Seen {
  int code = kExitOk;
  bool healthy = false;
  bool denied = false;  ///< waiting does not correct a password
  std::string text;
  std::optional<Error> not_found{};  ///< not printed yet: the cluster may be about to start
};

/// `sizes` may be null.
std::string StatusOutput(const StatusOptions& options, const ClusterView& view, const Json& sizes) {
  constexpr std::size_t kListedNodesMax = 16;
  if (options.format == OutputFormat::kJson) {
    Json document = ClusterJson(view);
    if (options.sizes) document.Set("sizes", sizes);
    return document.ToText(/*indented=*/true) + "\n";
  }
  const bool whole = options.all || view.nodes.size() <= kListedNodesMax;
  return (whole ? ClusterText(view) : ClusterSummary(view)) +
         (sizes.IsNull() ? "" : SizesTable(sizes));
}

Seen Look(const StatusOptions& options) {
  // A node answers from what it knows by itself, so silence means trouble, not a slow majority.
  constexpr Duration kPatience = 800ms;
  Result<std::vector<NodeView>> nodes = FindNodes(options.cluster, kPatience, /*fresh=*/true);
  if (!nodes && ExitCodeFor(nodes.error()) == kExitCannotConnect) {
    return {.code = kExitCannotConnect, .text = {}, .not_found = nodes.error()};
  }
  if (!nodes) return {.code = Complain(nodes.error())};
  const Result<Json> map = NewestMapOf(*nodes, "/keyspaces", kPatience);
  const ClusterView view = Judge(std::move(*nodes), map ? (*map)["keyspaces"] : Json());
  if (const Error* why = Distrust(view)) {
    return {.code = Complain(*why), .denied = why->code == ErrorCode::kPermissionDenied};
  }
  Seen seen;
  const Json migrations = options.wait.empty() ? Json::Array() : PendingMigrations(view.nodes);
  seen.healthy = view.IsHealthy() && migrations.items().empty();
  Result<Json> sizes = Json();
  if (options.sizes && view.AnyAnswered() && (options.wait.empty() || seen.healthy))
    sizes = FetchSizes(options.cluster);
  if (!sizes) seen.code = Complain(sizes.error());
  seen.text = StatusOutput(options, view, sizes.value_or(Json()));
  if (options.format == OutputFormat::kText) seen.text += MigrationsText(migrations);
  const bool available = std::ranges::all_of(view.keyspaces, &KeyspaceView::IsAvailable);
  if (!view.AnyAnswered()) {
    seen.code = kExitCannotConnect;
  } else if (!view.AllServed() || view.AnyCritical() || !available) {
    seen.code = kExitPromise;
  }
  return seen;
}

int ShowStatus(const StatusOptions& options) {
  const Result<Duration> patience = ParseDuration(options.patience);
  if (!patience) return Complain(patience.error());
  const Instant deadline = MonotonicNow() + *patience;
  for (;;) {
    const Seen seen = Look(options);
    if (seen.denied) return seen.code;
    const bool waits = !options.wait.empty() && !seen.healthy && MonotonicNow() < deadline;
    if (seen.not_found && !waits) Complain(*seen.not_found);
    if (options.watch) {
      // From the upper left, over what was there.
      fmt::print("{}{}", IsTerminal(STDOUT_FILENO) ? "\x1b[H\x1b[2J" : "", seen.text);
      std::fflush(stdout);
    } else if (!waits) {
      fmt::print("{}", seen.text);
    }
    const bool met = !options.wait.empty() && !waits;
    const bool in_vain = met && !seen.healthy && seen.code == kExitOk;
    if (met || (!options.watch && !waits)) return in_vain ? kExitPromise : seen.code;
    SleepFor(options.watch ? 2s : 300ms);
  }
}

}  // namespace

void AddStatus(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "status", "Show node health, and each keyspace's availability and fault tolerance.");
  command->SetFooter(
      "Exits with 6 if a keyspace cannot serve reads and writes, a node has a critical condition "
      "or\n--wait timed out; with 2 if no node responds; with 3 if the certificate, user or "
      "password is\nmissing or wrong.\nExamples:\n  coterie status\n  coterie status --wait "
      "healthy --timeout 30s");
  const auto options = std::make_shared<StatusOptions>();
  AddClusterChoice(*command, options->cluster);
  AddOutput(*command, options->format);
  command
      ->AddOption("--wait", options->wait,
                  "wait until all nodes are ready, and all data is migrated and fully redundant")

      ->OneOf({"healthy"});
  command->AddOption("--timeout,--patience", options->patience, "how long --wait waits")
      ->TypeName("DURATION")
      ->ShowDefault();
  command->AddFlag("--watch", options->watch, "refresh every two seconds");
  command->AddFlag("--all", options->all, "list every node, even if there are more than 16");
  command->AddFlag("--sizes", options->sizes, "add the sizes of keyspaces, topics and buckets");
  command->OnChosen([&run, options] { run = [options] { return ShowStatus(*options); }; });
}

}  // namespace coterie::cli
