#include "node/control_catch_up.h"

#include <algorithm>
#include <cstddef>

#include "runtime/at_once.h"
#include "runtime/sync.h"

namespace coterie::node {
namespace {

constexpr std::size_t kCatchUpCallsMax = 128;  // at once
constexpr Duration kCatchUpRetryPause = 100ms;

/// It retries, since a node that has just started has no connection yet.
runtime::Task<void> CatchUpNode(runtime::World* world, Peers* peers,
                                const placement::NodeInfo* node, Instant deadline,
                                std::vector<std::string>* missing) {
  while (world->Now() < deadline) {
    const auto reply = co_await peers->Call(node->id, Method::kCatchUpControl, "", deadline);
    // The previous release has no such method.
    if (reply || reply.error().code == ErrorCode::kUnimplemented) co_return;
    if (world->Now() + kCatchUpRetryPause >= deadline) break;
    co_await runtime::Sleep(world->executor(), kCatchUpRetryPause);
  }
  missing->push_back(node->name);
}

}  // namespace

runtime::Task<std::vector<std::string>> CatchUpAllNodes(runtime::World* world, Peers* peers,
                                                        placement::ClusterMapPtr map, NodeId self,
                                                        Instant deadline) {
  std::vector<const placement::NodeInfo*> others;
  for (const auto& [id, node] : map->nodes) {
    if (id != self) others.push_back(&node);
  }
  std::vector<std::string> missing;
  const auto catch_up = [&](std::size_t i) {
    return CatchUpNode(world, peers, others[i], deadline, &missing);
  };
  co_await runtime::ForEachAtOnce(&world->executor(), others.size(), kCatchUpCallsMax, &catch_up);
  std::ranges::sort(missing);
  co_return missing;
}

runtime::Task<Result<std::string>> ServeCatchUp(Control* control, Instant deadline) {
  COT_CO_TRY(co_await control->Newest(deadline));
  co_return std::string();
}

}  // namespace coterie::node
