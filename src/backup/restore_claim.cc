#include "backup/restore_claim.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "client/cluster_nodes.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {

Result<std::string> ClaimForRestore(const BackupCopy& copy, const std::string& keyspace) {
  std::string fence = fmt::format("&attempt={}", copy.session.world().random().Next());
  AdminRequest request{.method = "POST",
                       .path = fmt::format("/keyspaces/{}/restore", keyspace),
                       .query = "step=claim" + fence};
  COT_TRY(AskCluster(copy.cluster, request, kChangePatience));
  COT_ASSIGN(const std::vector<NodeView> nodes, FindNodesWithRetry(copy.cluster, 2s));
  request.query = "step=drain" + fence;
  std::vector<AdminRequest> requests;
  for (const NodeView& each : nodes) {
    if (!each.report) continue;
    request.node = each.admin;
    requests.push_back(request);
  }
  // A node that has stopped meanwhile writes nothing more.
  for (const Result<Json>& drained : CallAdmin(std::move(requests), kChangePatience)) {
    if (!drained && drained.error().code == ErrorCode::kTimedOut)
      return std::unexpected(drained.error());
  }
  return fence;
}

}  // namespace coterie::cli
