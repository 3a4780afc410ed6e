#include "cli/demo/spare_node.h"

#include <fmt/format.h>
#include <algorithm>
#include <functional>
#include <string_view>
#include "cli/demo/demo.h"
#include "cli/demo/node_faults.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {
namespace {

constexpr Duration kSpareTimeout = 120s;
/// Moves yield to clients, so they take minutes on a machine that a run keeps busy.
constexpr Duration kSpareMoveTimeout = 600s;
constexpr Duration kSpareRebalanceTime = 10s;

/// Polls the newest cluster map at `path` until `holds`. False: the time has passed.
bool AwaitClusterMap(const DemoState& demo, const std::string& path, Duration timeout,
                     const std::function<bool(const Json&)>& holds) {
  for (const Instant deadline = MonotonicNow() + timeout; MonotonicNow() < deadline;
       SleepFor(250ms)) {
    const Result<Json> map = NewestMap({.dir = demo.dir}, path, 2s);
    if (map && holds(*map)) return true;
  }
  return false;
}

bool HasActiveReplica(const Json& map, std::string_view node) {
  for (const Json& keyspace : map["keyspaces"].items()) {
    for (const Json& shard : keyspace["shards"].items()) {
      for (const Json& replica : shard["replicas"].items()) {
        if (replica["name"].Text() == node && replica["phase"].Text() == "active") return true;
      }
    }
  }
  return false;
}

bool AreReplicasRebuilt(const Json& map) {
  const auto active = [](const Json& replica) { return replica["phase"].Text() == "active"; };
  for (const Json& keyspace : map["keyspaces"].items()) {
    for (const Json& shard : keyspace["shards"].items()) {
      const auto& replicas = shard["replicas"].items();
      if (std::ssize(replicas) < keyspace["promise"]["replicas"].Int() ||
          !std::ranges::all_of(replicas, active)) {
        return false;
      }
    }
  }
  return true;
}

/// Retries while the outcome is unknown or a leader is missing. A node that is gone is a success.
Status ChangeMembership(const DemoState& demo, const AdminRequest& request) {
  for (const Instant deadline = MonotonicNow() + kSpareTimeout;; SleepFor(250ms)) {
    const Result<Json> response = AskCluster({.dir = demo.dir}, request, kChangePatience);
    if (response || response.error().code == ErrorCode::kNoNode) return Ok();
    const Error& error = response.error();
    const bool transient =
        error.outcome == Outcome::kUnknown || error.code == ErrorCode::kTimedOut ||
        error.code == ErrorCode::kNoLeader || error.code == ErrorCode::kNotLeader;
    if (!transient || MonotonicNow() >= deadline) return std::unexpected(error);
  }
}

Status DrainSpareNode(const DemoState& demo, const std::string& name) {
  COT_TRY(ChangeMembership(demo, {.method = "POST", .path = "/nodes/" + name + "/drain"}));
  const auto is_spare = [&name](const Json& node) { return node["name"].Text() == name; };
  const auto has_left = [&](const Json& map) {
    return std::ranges::none_of(map["nodes"].items(), is_spare);
  };
  if (AwaitClusterMap(demo, "/nodes", kSpareMoveTimeout, has_left)) return Ok();
  return FailUnknown(ErrorCode::kTimedOut,
                     fmt::format("Timed out draining {0}. The drain continues; finish it with "
                                 "`coterie node drain {0} --wait`.",
                                 name));
}

}  // namespace

std::string SpareNodeName(const DemoState& demo) { return fmt::format("n{}", demo.made + 1); }

Status CheckDemoSizeForSpareNode(const DemoState& demo) {
  if (demo.nodes.size() >= 3) return Ok();
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("A membership fault needs at least 3 nodes, and the demo has {}.",
                          demo.nodes.size()));
}

Status AddSpareNode(DemoState& demo) {
  COT_TRY(CheckDemoSizeForSpareNode(demo));
  COT_ASSIGN(const DemoNode node, AddDemoNode(demo, kSpareTimeout, [] { return false; }));
  // A large demo may have no replica to give.
  AwaitClusterMap(demo, "/keyspaces", kSpareRebalanceTime,
                  [&node](const Json& map) { return HasActiveReplica(map, node.name); });
  return Ok();
}

Status DropSpareNode(DemoState& demo, const std::string& name) {
  if (demo.Find(name) == nullptr) return Ok();
  const DemoNode node = *demo.Find(name);
  if (StateOf(node.process) != ProcessState::kGone) {
    COT_TRY(DrainSpareNode(demo, name));
  } else if (Status removed =
                 ChangeMembership(demo, {.method = "DELETE", .path = "/nodes/" + name});
             !removed) {
    if (removed.error().code != ErrorCode::kTooFewNodes) return removed;
    COT_TRY(RestartNodes(demo, {name}));
    COT_TRY(DrainSpareNode(demo, name));
  }
  COT_TRY(RetireDemoNode(demo.dir, name));
  COT_ASSIGN(demo, LoadDemo(demo.dir));
  if (!AwaitClusterMap(demo, "/keyspaces", kSpareMoveTimeout, AreReplicasRebuilt)) {
    return FailUnknown(ErrorCode::kTimedOut,
                       fmt::format("The replicas of {} are not rebuilt after ten minutes; see "
                                   "`coterie status`.",
                                   name));
  }
  RemoveTree(node.data_dir());
  RemoveTree(node.config_path);
  return Ok();
}

}  // namespace coterie::cli
