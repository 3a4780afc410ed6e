#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "cli/common/cluster_command.h"
#include "cli/common/command.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "cli/config/settings.h"
#include "cli/demo/demo.h"
#include "client/cluster_nodes.h"
#include "health/node_view.h"

namespace coterie::cli {
namespace {

constexpr Duration kNodeTimeout = 2s;

struct NodeOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string name;
  bool wait = false;
  bool allow_data_loss = false;
  std::string patience = "2m";
  std::string valid_for = "1h";
};

void Print(const NodeOptions& options, const Json& document, const std::string& text) {
  fmt::print("{}\n", options.format == OutputFormat::kJson ? document.ToText() : text);
}

/// The running demo, if the command is about one.
Result<DemoState> DemoOf(const ClusterChoice& choice) {
  COT_ASSIGN(const ClusterChoice meant, Resolved(choice));
  if (!meant.endpoints.empty()) return Fail(ErrorCode::kNoDemo);
  return FindDemo(choice.dir.empty() ? std::nullopt : std::optional(choice.dir));
}

int AddCommand(const NodeOptions& options) {
  SignalWatch signals;
  Result<DemoState> demo = DemoOf(options.cluster);
  if (!demo) return Complain(demo.error());
  const Result<Duration> patience = ParseDuration(options.patience);
  if (!patience) return Complain(patience.error());
  // This selects the login, with which the demo creates a join token.
  if (const auto nodes = NodesOf(options.cluster); !nodes) return Complain(nodes.error());
  const Result<DemoNode> node = AddDemoNode(
      *demo, *patience, [&signals] { return signals.Wait(Duration::zero()).has_value(); });
  if (!node) return Complain(node.error());
  Json document = Json::Object();
  document.Set("name", node->name)
      .Set("id", node->id)
      .Set("address", node->host)
      .Set("pid", node->process.pid);
  Print(options, document,
        fmt::format(
            "Added {} at {}, pid {}. Shards are rebalanced automatically; see `coterie node list`.",
            node->name, node->host, node->process.pid));
  return kExitOk;
}

int ListCommand(const NodeOptions& options) {
  const Result<Json> map = NewestMap(options.cluster, "/nodes", kNodeTimeout);
  if (!map) return Complain(map.error());
  const Json& nodes = (*map)["nodes"];
  fmt::print("{}",
             options.format == OutputFormat::kJson ? nodes.ToText() + "\n" : NodeTable(nodes));
  return kExitOk;
}

/// Answers when the map has no node of that name any more, or when `patience` has passed. Errors:
/// kTimedOut (unknown: the drain goes on), and those of NewestMap.
Status WaitForgotten(const NodeOptions& options, Duration patience) {
  constexpr Duration kPause = 200ms;
  const Instant deadline = MonotonicNow() + patience;
  std::string left;
  for (Duration time = patience; time > Duration::zero(); time = deadline - MonotonicNow()) {
    COT_ASSIGN(const Json map,
               NewestMap(options.cluster, "/nodes", std::min<Duration>(time, kNodeTimeout)));
    const auto& nodes = map["nodes"].items();
    const auto node = std::ranges::find_if(
        nodes, [&](const Json& each) { return each["name"].Text() == options.name; });
    if (node == nodes.end()) return Ok();
    const std::string now = DrainText(*node);
    if (!now.empty() && now != left) fmt::print(stderr, "{}: {}\n", options.name, now);
    left = now;
    SleepFor(std::min(time, kPause));
  }
  return FailUnknown(
      ErrorCode::kTimedOut,
      fmt::format(
          "Timed out draining {}: {}. The drain continues; cancel it with `coterie node undrain`.",
          options.name, left.empty() ? "it is empty and about to be removed" : left));
}

/// A demo's process that is out of the cluster has nothing left to do.
void RetireInDemo(const NodeOptions& options) {
  const Result<DemoState> demo = DemoOf(options.cluster);
  if (!demo || demo->Find(options.name) == nullptr) return;
  const Status retired = RetireDemoNode(demo->dir, options.name);
  if (!retired) fmt::print(stderr, "coterie: {}\n", Describe(retired.error()));
}

int DrainCommand(const NodeOptions& options) {
  const Result<Duration> patience = ParseDuration(options.patience);
  if (!patience) return Complain(patience.error());
  AdminRequest request{.method = "POST", .path = fmt::format("/nodes/{}/drain", options.name)};
  const Result<Json> draining = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!draining) return Complain(draining.error());
  if (!options.wait) {
    Print(options, *draining,
          fmt::format("Draining {}. `coterie node list` shows its remaining replicas.",
                      options.name));
    return kExitOk;
  }
  const Status forgotten = WaitForgotten(options, *patience);
  if (!forgotten) return Complain(forgotten.error());
  RetireInDemo(options);
  Json document = Json::Object();
  document.Set("drained", options.name);
  Print(options, document,
        fmt::format("{} is drained, and no longer in the cluster.", options.name));
  return kExitOk;
}

int UndrainCommand(const NodeOptions& options) {
  AdminRequest request{.method = "POST", .path = fmt::format("/nodes/{}/undrain", options.name)};
  const Result<Json> stays = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!stays) return Complain(stays.error());
  Print(options, *stays,
        fmt::format("Cancelled the drain of {}. Shards move back as the cluster rebalances.",
                    options.name));
  return kExitOk;
}

int TokenCommand(const NodeOptions& options) {
  const Result<Duration> valid_for = ParseDuration(options.valid_for);
  if (!valid_for) return Complain(valid_for.error());
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(*valid_for).count();
  Json body = Json::Object();
  body.Set("valid_for_s", fmt::to_string(seconds));
  AdminRequest request{.method = "POST", .path = "/nodes/token", .body = body.ToText()};
  const Result<Json> made = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!made) return Complain(made.error());
  Print(options, *made, (*made)["token"].Text());
  if (options.format == OutputFormat::kText) {
    fmt::print(
        stderr,
        "The token lets one node join within {}: coterie start --join {} --join-token TOKEN ...\n",
        options.valid_for, (*made)["peer"].Text());
  }
  return kExitOk;
}

int RemoveCommand(const NodeOptions& options) {
  AdminRequest request{.method = "DELETE", .path = "/nodes/" + options.name};
  if (options.allow_data_loss) request.query = "allow_data_loss=1";
  const Result<Json> removed = AskCluster(options.cluster, std::move(request), kChangePatience);
  if (!removed) {
    // One that the demo started and the cluster never took in is ended all the same.
    if (removed.error().code == ErrorCode::kNoNode) RetireInDemo(options);
    return Complain(removed.error());
  }
  RetireInDemo(options);
  Print(options, *removed,
        fmt::format("{} is no longer in the cluster; its replicas are being rebuilt from the other "
                    "nodes. `coterie status` shows the fault tolerance until then.",
                    options.name));
  return kExitOk;
}

using Perform = int (*)(const NodeOptions& options);
using Take = void (*)(Command& command, NodeOptions& options);

void AddNodeAction(Command& parent, Run& run, const std::string& name, const std::string& help,
                   Perform perform, Take take) {
  Command* command = parent.AddSubcommand(name, help);
  const auto options = std::make_shared<NodeOptions>();
  take(*command, *options);
  MakeClusterCommand(*command, run, options->cluster, options->format,
                     [options, perform] { return perform(*options); });
}

/// Names stand in paths of the admin door.
std::string NameComplaint(const std::string& name) {
  node::NodeConfig config;
  return FindSetting("name")->set(name, config)
             ? ""
             : fmt::format("invalid node name '{}': use 1 to 63 letters, digits, '-', '_' and '.'",
                           name);
}

void TakeName(Command& command, NodeOptions& options) {
  command.AddOption("name", options.name, "node name, such as n4")
      ->Required()
      ->Validate(NameComplaint);
}

}  // namespace

void AddNode(Command& app, Run& run) {
  Command* command = app.AddSubcommand("node", "List, add, drain and remove nodes.");
  command->RequireSubcommand();
  command->SetFooter(
      "To add a node to a cluster that is not a demo, run `coterie start --join` on the new node.");
  AddNodeAction(*command, run, "list", "List the cluster's nodes.", ListCommand,
                [](Command&, NodeOptions&) {});
  AddNodeAction(*command, run, "add",
                "Add a node to the running demo cluster and wait until it is ready.", AddCommand,
                [](Command& c, NodeOptions& o) {
                  c.AddOption("--timeout,--patience", o.patience, "how long to wait for the node")
                      ->TypeName("DURATION")
                      ->ShowDefault();
                });
  AddNodeAction(*command, run, "drain",
                "Move all replicas off a node, then remove it from the cluster.", DrainCommand,
                [](Command& c, NodeOptions& o) {
                  TakeName(c, o);
                  c.AddFlag("--wait", o.wait,
                            "wait until the node is removed; in a demo, also stop its process");
                  c.AddOption("--timeout,--patience", o.patience, "how long --wait waits")
                      ->TypeName("DURATION")
                      ->ShowDefault();
                });
  AddNodeAction(*command, run, "undrain", "Cancel a drain.", UndrainCommand, TakeName);
  AddNodeAction(*command, run, "token", "Create a single-use token that lets one node join.",
                TokenCommand, [](Command& c, NodeOptions& o) {
                  c.AddOption("--valid-for", o.valid_for, "validity period")
                      ->TypeName("DURATION")
                      ->ShowDefault();
                  c.SetFooter(
                      "A node needs a token if the cluster has authentication but no node "
                      "certificates, and after `coterie set join_token required`.\nExamples:\n"
                      "  coterie node token --valid-for 10m");
                });
  AddNodeAction(*command, run, "remove",
                "Remove a permanently failed node. Its replicas are rebuilt from the other nodes.",
                RemoveCommand, [](Command& c, NodeOptions& o) {
                  TakeName(c, o);
                  c.AddFlag("--allow-data-loss", o.allow_data_loss,
                            "remove the node even if it has the last copies of some data");
                });
}

}  // namespace coterie::cli
