#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "client/json.h"
#include "clock/wall_interval.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "door/admin/other_nodes.h"
#include "keyspace/traits.h"
#include "node/control/operator_control.h"
#include "node/host/join.h"
#include "runtime/at_once.h"
#include "security/base64.h"
#include "service/backup/backups.h"
#include "sql/state/unused_tablespaces.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kSecretBytes = 24;
constexpr std::uint64_t kValidForMax = 30 * 86'400;
constexpr Duration kDamageReportTimeout = 1s;
constexpr std::size_t kDamageReportsMax = 128;  // requested at once
/// Long enough for the election that follows the failure of the node that is being removed.
constexpr Duration kRemovalCheckTimeout = 7s;

Result<NodeId> NodeInPath(const Call& call) {
  const placement::ClusterMapPtr map = call.parts.control->map();
  for (const auto& [id, node] : map->nodes) {
    if (node.name == call.name()) return id;
  }
  return Fail(ErrorCode::kNoNode, call.name());
}

/// Counts a node for each keyspace in which it reports damaged copies. If its admin port cannot be
/// reached, its copies are taken to be intact.
runtime::Task<void> CountDamagedNode(Call* call, std::string name,
                                     std::map<std::string, int>* damaged_nodes) {
  const net::HttpRequest request{.method = "GET", .path = "/status", .query = "fresh=1"};
  const auto response = co_await CallOtherNode(call, name, request, kDamageReportTimeout);
  const cli::Json status = cli::Json::Parse(response ? response->body : "").value_or(cli::Json());
  for (const cli::Json& data : status["data"].items()) {
    if (data["damaged_copies"].Int() > 0) ++(*damaged_nodes)[data["keyspace"].Text()];
  }
}

runtime::Task<Result<sql::ReleasedTablespaces>> ReleaseUnusedPlacements(Call* call) {
  COT_CO_ASSIGN(node::Ranges* const ranges, call->ranges());
  const placement::ClusterMapPtr map = call->parts.control->map();
  sql::ReleasedTablespaces all;
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (call->parts.control->IsBeingRestored(name)) continue;
    COT_CO_ASSIGN(const sql::ReleasedTablespaces one,
                  co_await sql::ReleaseUnusedTablespaces(&call->node.world(), ranges, keyspace));
    all.released += one.released;
    all.waiting += one.waiting;
  }
  co_return all;
}

/// Drains or removes a node. If too few would be left, the placements of dropped tables give way.
runtime::Task<Status> DrainOrRemove(Call* call, NodeId id, bool remove) {
  node::Control* const control = call->parts.control;
  const auto propose = [control, id, remove](Instant deadline) {
    return remove ? control->RemoveNode(id, deadline) : control->DrainNode(id, deadline);
  };
  Status left = co_await propose(call->deadline);
  if (left || left.error().code != ErrorCode::kTooFewNodes) co_return left;
  const Result<sql::ReleasedTablespaces> unused = co_await ReleaseUnusedPlacements(call);
  if (!unused) {
    call->node.world().log().Info("admin", "releasing unused placements: {}",
                                  Describe(unused.error()));
    co_return left;
  }
  if (unused->released > 0)
    left = co_await propose(call->Now() + call->node.config().request_timeout);
  if (!left && left.error().code == ErrorCode::kTooFewNodes && unused->waiting > 0) {
    left.error().message +=
        " If its tables were dropped, retry once the database's `history` has passed.";
  }
  co_return left;
}

/// Refuses to remove the target of an abandoned move if a Raft group may need its vote.
Status CheckAbandonedMoves(const placement::ClusterMap& map, NodeId id) {
  const auto remains = [&](NodeId node) { return node != id && map.nodes.contains(node); };
  for (const auto& [name, held] : map.keyspaces) {
    const keyspace::Traits& kind = keyspace::TraitsOf(held.promise);
    if (kind.agreement != keyspace::Agreement::kLog || kind.appointed) continue;
    for (const placement::Shard& shard : held.shards) {
      if (std::ranges::count(shard.replaced, id) == 0) continue;
      std::vector<NodeId> voters = shard.replaced;
      for (const placement::ShardReplica& replica : shard.replicas) {
        if (replica.phase != placement::Phase::kJoining) voters.push_back(replica.node);
      }
      if (2 * std::ranges::count_if(voters, remains) > std::ssize(voters)) continue;
      return Fail(ErrorCode::kTooFewNodes,
                  fmt::format("Shard {} of keyspace {} may have no majority without {}. Start that "
                              "node, or run `coterie node remove --allow-data-loss`.",
                              shard.id.value, name, map.NameOf(id)));
    }
  }
  return Ok();
}

}  // namespace

runtime::Task<Status> CheckRemoval(Call* call, NodeId id) {
  node::Backups& backups = *call->state.backups;
  const Instant deadline = call->Now() + kRemovalCheckTimeout;
  COT_CO_TRY(co_await call->parts.control->Newest(call->deadline));
  const placement::ClusterMapPtr map = call->parts.control->map();
  COT_CO_TRY(CheckAbandonedMoves(*map, id));
  const auto keyspaces = co_await backups.Survey(std::nullopt);
  const bool has_data = std::ranges::any_of(
      keyspaces, [](const node::KeyspaceStatus& one) { return one.data.has_value(); });
  std::vector<std::string> others;
  for (const auto& [other, info] : map->nodes) {
    if (has_data && other != id && other != call->node.config().id) others.push_back(info.name);
  }
  std::map<std::string, int> damaged_nodes;
  const auto count = [&](std::size_t i) {
    return CountDamagedNode(call, others[i], &damaged_nodes);
  };
  co_await runtime::ForEachAtOnce(&call->node.world().executor(), others.size(), kDamageReportsMax,
                                  &count);
  const auto lost = co_await backups.FindLastCopies(id, std::move(damaged_nodes), deadline);
  if (!lost) {
    co_return Fail(
        lost.error().code,
        fmt::format("Cannot tell whether {} has the last copies of any data ({}). Retry, "
                    "drain the node, or run `coterie node remove --allow-data-loss`.",
                    map->NameOf(id), lost.error().message));
  }
  if (lost->empty()) co_return Ok();
  co_return Fail(
      ErrorCode::kTooFewNodes,
      fmt::format("{} has the last copies of {}. Start the nodes that are down and wait "
                  "for repair, drain the node, or run `coterie node remove --allow-data-loss`.",
                  map->NameOf(id), fmt::join(*lost, ", ")));
}

AsyncResponse ListNodes(Call* call) {
  std::vector<node::KeyspaceStatus> data;
  const bool draining = std::ranges::any_of(call->parts.control->map()->nodes,
                                            [](const auto& one) { return one.second.draining; });
  if (draining && call->state.backups != nullptr)
    data = co_await call->state.backups->Survey(std::nullopt);
  const node::FailureDetector* const detector = call->parts.detector;
  const auto health = detector == nullptr ? std::vector<node::NodeHealth>() : detector->view();
  co_return JsonReply(NodesJson(*call->parts.control->map(), health, call->Now(), data));
}

AsyncResponse CreateJoinToken(Call* call) {
  COT_CO_ASSIGN(auto texts, ParseTexts(call->request.body));
  const std::uint64_t valid_for = Number(texts["valid_for_s"]).value_or(0);
  if (valid_for == 0 || valid_for > kValidForMax) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   fmt::format("'valid_for_s' is a number from 1 to {}.", kValidForMax));
  }
  const std::string secret = security::ToBase64Url(security::RandomBytes(kSecretBytes));
  const std::uint64_t until_s = clock::MiddleMs(call->node.world().DateNow()) / 1000 + valid_for;
  COT_CO_TRY(co_await call->node.operators().AddJoinToken(node::OperatorControl::DigestOf(secret),
                                                          until_s, call->deadline));
  co_return JsonReply({{"token", secret}, {"peer", node::SelfInfo(call->node.config()).peer}});
}

AsyncResponse DrainNode(Call* call) {
  COT_CO_ASSIGN(const NodeId id, NodeInPath(*call));
  COT_CO_TRY(co_await DrainOrRemove(call, id, /*remove=*/false));
  co_return JsonReply({{"draining", call->name()}});
}

AsyncResponse UndrainNode(Call* call) {
  COT_CO_ASSIGN(const NodeId id, NodeInPath(*call));
  COT_CO_TRY(co_await call->node.operators().UndrainNode(id, call->deadline));
  co_return JsonReply({{"stays", call->name()}});
}

AsyncResponse RemoveNode(Call* call) {
  COT_CO_ASSIGN(const NodeId id, NodeInPath(*call));
  if (call->state.backups != nullptr && call->Query("allow_data_loss") != "1") {
    COT_CO_TRY(co_await CheckRemoval(call, id));
    call->deadline = call->Now() + call->node.config().request_timeout;
  }
  COT_CO_TRY(co_await DrainOrRemove(call, id, /*remove=*/true));
  co_return JsonReply({{"removed", call->name()}});
}

}  // namespace coterie::door::admin
