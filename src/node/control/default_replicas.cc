#include "node/control/default_replicas.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "base/contains.h"
#include "base/text.h"
#include "keyspace/traits.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"

namespace coterie::node {
namespace {

/// The keyspaces with fixed names that nodes up to version 10 create by themselves.
constexpr std::string_view kBuiltInKeyspaces[] = {"coterie-files", "coterie-mesh", "event-keys",
                                                  "eventstore",    "live-views",   "postgres",
                                                  "redis",         "sagas",        "streams"};

}  // namespace

std::uint32_t DefaultReplicasOf(const placement::ClusterMap& map) {
  return std::clamp(placement::CountOpenNodes(map, ""), 1u, kDefaultReplicas);
}

bool CanFollowCluster(const keyspace::Promise& promise) {
  const keyspace::Traits& traits = keyspace::TraitsOf(promise);
  return traits.agreement == keyspace::Agreement::kLog && !traits.appointed;
}

std::uint32_t LeastReplicasOf(const keyspace::Promise& promise) {
  return promise.default_replicas ? std::min(promise.replicas, kDefaultReplicas) : promise.replicas;
}

// A second node changes nothing: two replicas tolerate no failure, and the data of a single node
// could no longer be moved to another by a drain.
void FitDefaultReplicas(placement::ClusterMap& map) {
  const std::uint32_t nodes = placement::CountOpenNodes(map, "");
  if (nodes < kDefaultReplicas) return;
  for (auto& [name, one] : map.keyspaces) {
    if (!one.promise.default_replicas) continue;
    const std::uint32_t allowed = keyspace::IsDefault(one.promise.placement)
                                      ? nodes
                                      : placement::CountAllowedNodes(map, one.promise.placement);
    if (allowed >= kDefaultReplicas)
      one.promise.replicas = std::clamp(one.promise.replicas, kDefaultReplicas, allowed);
  }
}

ControlOutcome RaiseDefaultReplicas(placement::ClusterMap& map, const control::Setting& command) {
  const auto found = map.keyspaces.find(command.keyspace());
  if (found == map.keyspaces.end())
    return {.status = Fail(ErrorCode::kNoKeyspace, command.keyspace())};
  const std::optional<std::uint64_t> replicas = text::ParseUnsigned(command.value());
  if (!replicas || *replicas > keyspace::kReplicasMax)
    return {.status = Fail(ErrorCode::kMalformed, command.value())};
  keyspace::Promise& promise = found->second.promise;
  if (!promise.default_replicas || promise.replicas >= *replicas) return {};
  if (*replicas > placement::CountOpenNodes(map, ""))
    return {.status = Fail(ErrorCode::kTooFewNodes, "a node has left meanwhile")};
  if (*replicas > placement::CountAllowedNodes(map, promise.placement)) return {};
  promise.replicas = static_cast<std::uint32_t>(*replicas);
  return {.status = Ok(), .node = {}, .changed = true};
}

std::vector<std::string> FindUnmarkedDefaults(const placement::ClusterMap& map,
                                              const std::vector<keyspace::Promise>& configured) {
  std::vector<std::string> names;
  if (map.active_version >= 11) return names;
  for (const auto& [name, found] : map.keyspaces) {
    // On a single node, no user had a choice.
    const bool unchosen =
        RangeContains(kBuiltInKeyspaces, name) || (map.nodes.size() == 1 && name != kMainKeyspace);
    const auto listed = std::ranges::find(configured, name, &keyspace::Promise::name);
    if (unchosen && CanFollowCluster(found.promise) &&
        found.promise.replicas == DefaultReplicasOf(map) &&
        (listed == configured.end() || listed->default_replicas)) {
      names.emplace_back(name);
    }
  }
  return names;
}

void MarkDefaults(placement::ClusterMap& map, const control::Command& command) {
  for (const std::string& name : command.default_replicas()) {
    const auto found = map.keyspaces.find(name);
    if (found != map.keyspaces.end()) found->second.promise.default_replicas = true;
  }
}

}  // namespace coterie::node
