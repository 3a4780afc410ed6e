// The active format version: its state, holding it, and finalizing an upgrade.
#include <cstdint>
#include <map>

#include "door/admin/call.h"
#include "node/control/operator_control.h"
#include "node/host/transport.h"
#include "node/node.h"
#include "service/migration/migrations.h"

namespace coterie::door::admin {
namespace {

json::Value VersionOrNull(std::uint32_t version) {
  return version == 0 ? json::Value() : json::Value(version);
}

json::Object UpgradeJson(const Call& call) {
  node::Node& node = call.node;
  const placement::ClusterMapPtr map = call.parts.control->map();
  std::map<NodeId, std::uint32_t> versions{{node.config().id, node.config().version}};
  for (const node::PeerStatus& peer : node.transport().peers()) versions[peer.id] = peer.version;
  json::Array nodes;
  for (const auto& [id, info] : map->nodes) {
    nodes.Add({{"name", info.name}, {"supported_version", VersionOrNull(versions[id])}});
  }
  return {{"active_version", map->active_version},
          {"held_version", VersionOrNull(node.operators().held_version())},
          {"supported_version", node.config().version},
          {"nodes", nodes}};
}

}  // namespace

AsyncResponse GetUpgrade(Call* call) { co_return JsonReply(UpgradeJson(*call)); }

AsyncResponse HoldVersion(Call* call) {
  COT_CO_TRY(co_await call->node.operators().HoldVersion(call->deadline));
  co_return JsonReply(UpgradeJson(*call));
}

AsyncResponse FinalizeUpgrade(Call* call) {
  COT_CO_TRY(co_await call->node.operators().FinalizeUpgrade(call->deadline));
  co_return JsonReply(UpgradeJson(*call));
}

AsyncResponse RestartMigrations(Call* call) {
  if (call->parts.migrations != nullptr) call->parts.migrations->Restart();
  co_return JsonReply(json::Object());
}

}  // namespace coterie::door::admin
