// `coterie upgrade`: holding the format version for a rollback, and finalizing an upgrade.
#include <fmt/format.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/cluster/cluster_migrations.h"
#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/operator_commands.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {
namespace {

constexpr Duration kUpgradeStatusTimeout = 2s;

struct UpgradeOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
};

/// Sends `action` to the node with the newest release, or only reads its state if that is empty.
Result<Json> AskNewestNode(const ClusterChoice& cluster, const std::string& action) {
  COT_ASSIGN(std::vector<NodeView> nodes, FindNodesWithRetry(cluster, kUpgradeStatusTimeout));
  std::erase_if(nodes, [](const NodeView& node) { return node.standing == Standing::kOutside; });
  std::vector<AdminRequest> requests;
  requests.reserve(nodes.size());
  for (const NodeView& node : nodes) requests.push_back({node.admin, "GET", "/upgrade", "", ""});
  const std::vector<Result<Json>> states = CallAdmin(std::move(requests), kUpgradeStatusTimeout);
  const auto version = [&](std::size_t i) {
    return states[i] ? (*states[i])["supported_version"].Int() : 0;
  };
  std::size_t newest = 0;
  for (std::size_t i = 1; i < states.size(); ++i) {
    if (version(i) > version(newest)) newest = i;
  }
  if (states.empty()) return Fail(ErrorCode::kConnectFailed, "No node responds.");
  if (!states[newest]) return states[newest];
  if (action.empty()) {
    Json state = *states[newest];
    state.Set("migrations", PendingMigrations(nodes));
    return state;
  }
  return CallAdmin({{nodes[newest].admin, "POST", "/upgrade/" + action, "", ""}}, kChangePatience)
      .front();
}

std::string UpgradeSummary(const Json& state) {
  const std::int64_t active = state["active_version"].Int();
  const bool held = !state["held_version"].IsNull();
  if (active >= state["supported_version"].Int()) {
    return fmt::format("Format version {} is active, so nodes cannot go back to an older one.{}",
                       active, held ? " It is held during the next upgrade." : "");
  }
  if (held) {
    return fmt::format(
        "Format version {} is held, so nodes can go back to the previous release.\nRun `coterie "
        "upgrade finalize` to activate version {}.",
        state["held_version"].Int(), state["supported_version"].Int());
  }
  return fmt::format(
      "Format version {} is active. It rises as soon as the last node is upgraded, unless you run "
      "`coterie upgrade hold`.",
      active);
}

int RunUpgradeAction(const UpgradeOptions& options, const std::string& action) {
  const Result<Json> state = AskNewestNode(options.cluster, action);
  if (!state) return Complain(state.error());
  if (options.format == OutputFormat::kJson) {
    fmt::print("{}\n", state->ToText());
    return kExitOk;
  }
  fmt::print("{}\n", UpgradeSummary(*state));
  if (!action.empty()) return kExitOk;
  fmt::print("{}", MigrationsText((*state)["migrations"]));
  fmt::print("\n{:<16} {}\n", "node", "supports");
  for (const Json& node : (*state)["nodes"].items()) {
    const Json& version = node["supported_version"];
    fmt::print("{:<16} {}\n", node["name"].Text(),
               version.IsNull() ? "not connected" : fmt::to_string(version.Int()));
  }
  return kExitOk;
}

}  // namespace

void AddUpgrade(Command& app, Run& run) {
  Command* parent =
      app.AddSubcommand("upgrade", "Hold the format version for a rollback, or finalize it.");
  parent->RequireSubcommand();
  const auto add = [&](const std::string& name, const std::string& help) {
    const auto options = std::make_shared<UpgradeOptions>();
    const std::string action = name == "status" ? "" : name;
    MakeClusterCommand(*parent->AddSubcommand(name, help), run, options->cluster, options->format,
                       [options, action] { return RunUpgradeAction(*options, action); });
  };
  add("status", "Show the active format version, and the version that each node supports.");
  add("hold", "Keep the active format version, so that upgraded nodes can be rolled back.");
  add("finalize", "Activate the new format version and end the hold. This cannot be undone.");
}

}  // namespace coterie::cli
