#include <fmt/format.h>

#include "clock/wall_interval.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "node/control/operator_control.h"
#include "node/host/join.h"
#include "security/base64.h"

namespace coterie::door::admin {
namespace {

constexpr std::size_t kSecretBytes = 24;
constexpr std::uint64_t kValidForMax = 30 * 86'400;

Result<NodeId> NodeInPath(const Call& call) {
  const placement::ClusterMapPtr map = call.parts.control->map();
  for (const auto& [id, node] : map->nodes) {
    if (node.name == call.name()) return id;
  }
  return Fail(ErrorCode::kNoNode, call.name());
}

}  // namespace

AsyncResponse ListNodes(Call* call) {
  const node::FailureDetector* const detector = call->parts.detector;
  const auto health = detector == nullptr ? std::vector<node::NodeHealth>() : detector->view();
  co_return JsonReply(NodesJson(*call->parts.control->map(), health, call->Now()));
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
  COT_CO_TRY(co_await call->parts.control->DrainNode(id, call->deadline));
  co_return JsonReply({{"draining", call->name()}});
}

AsyncResponse UndrainNode(Call* call) {
  COT_CO_ASSIGN(const NodeId id, NodeInPath(*call));
  COT_CO_TRY(co_await call->node.operators().UndrainNode(id, call->deadline));
  co_return JsonReply({{"stays", call->name()}});
}

AsyncResponse RemoveNode(Call* call) {
  COT_CO_ASSIGN(const NodeId id, NodeInPath(*call));
  COT_CO_TRY(co_await call->parts.control->RemoveNode(id, call->deadline));
  co_return JsonReply({{"removed", call->name()}});
}

}  // namespace coterie::door::admin
