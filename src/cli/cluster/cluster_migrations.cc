#include "cli/cluster/cluster_migrations.h"

#include <fmt/format.h>

#include <tuple>
#include <utility>

namespace coterie::cli {

Json PendingMigrations(const std::vector<NodeView>& nodes) {
  Json pending = Json::Array();
  for (const NodeView& node : nodes) {
    if (!node.report) continue;
    for (const Json& migration : node.report->raw["migrations"].items()) pending.Push(migration);
  }
  return pending;
}

std::string MigrationsText(const Json& pending) {
  std::string text;
  for (const Json& one : pending.items()) {
    text += fmt::format("Keyspace {} is being migrated: {}, {} objects converted so far.\n",
                        one["keyspace"].Text(), one["migration"].Text(), one["converted"].Int());
  }
  return text;
}

void RestartMigrations(const ClusterChoice& cluster) {
  constexpr Duration kTimeout = 5s;
  const Result<std::vector<NodeView>> nodes = FindNodes(cluster, kTimeout);
  if (!nodes) return;
  std::vector<AdminRequest> requests;
  for (const NodeView& node : *nodes) {
    if (node.report && node.standing != Standing::kOutside)
      requests.push_back({.node = node.admin, .method = "POST", .path = "/upgrade/migrate"});
  }
  std::ignore = CallAdmin(std::move(requests), kTimeout);
}

}  // namespace coterie::cli
