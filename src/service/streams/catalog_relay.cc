// How changes to the stream catalog spread. In a large cluster, a node's first reactor learns of
// them from the map tree, and the others from the first. A removal waits for the other nodes.
#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "node/route/version_relay.h"
#include "runtime/at_once.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {
namespace {

/// A node that takes longer, perhaps because it is paused, must not make a removal fail.
constexpr Duration kAwaitNodesMax = 1s;
/// So that a series of removals waits for such a node once, and not once for each.
constexpr Duration kSkipSlowNodeFor = 5s;
constexpr std::size_t kAwaitedNodesAtOnce = 64;

/// The nodes that may serve a stream of the keyspace with the shard `home`. A large cluster does
/// not connect all its nodes, so there they are those that may lead its partitions or coordinate
/// groups.
std::set<NodeId> NodesServing(const placement::ClusterMap& map, ShardId list, ShardId home,
                              const Peers& peers) {
  std::set<NodeId> nodes;
  if (!map.large) {
    for (const auto& [id, info] : map.nodes) {
      if (peers.connected(id)) nodes.insert(id);
    }
    return nodes;
  }
  for (const placement::Keyspace* keyspace : {map.KeyspaceOf(list), map.KeyspaceOf(home)}) {
    if (keyspace == nullptr) continue;
    for (const placement::Shard& shard : keyspace->shards) {
      for (const placement::ShardReplica& replica : shard.replicas) nodes.insert(replica.node);
    }
  }
  return nodes;
}

runtime::Task<void> StoreResult(runtime::Task<Status> task, Status* result) {
  *result = co_await std::move(task);
}

runtime::Task<Result<std::uint64_t>> PollCatalogVersion(VersionRelay* relay, ShardId list) {
  COT_CO_ASSIGN(const VersionRelay::Confirmation confirmation, co_await relay->Poll(list));
  co_return confirmation.version;
}

}  // namespace

void StreamKeyspaces::StartCatalog() {
  const ShardLocator* const locator = host_.shards.directory().locator();
  Catalog::Relay relay;
  if (locator != nullptr && locator->index() != 0) {
    relay.applies = [this](ShardId list) {
      return host_.control.map()->large && !host_.shards.HasReplica(list);
    };
    relay.poll = [this, locator](ShardId list, std::uint64_t known) {
      const auto await = [list, known](const Reactor& first) {
        return first.streams->catalog_.AwaitChange(list, known);
      };
      return locator->Ask<std::uint64_t>(0, host_.world.Now() + (2 * Catalog::kPollInterval),
                                         await);
    };
  } else if (host_.peers != nullptr) {
    const auto tree = std::make_shared<VersionRelay>(
        host_.world, host_.shards, *host_.peers, Method::kCatalogVersion, Catalog::kPollInterval,
        [this](std::uint64_t version, Instant deadline) {
          return AwaitCatalogs(version, deadline);
        });
    relay.applies = [tree](ShardId list) { return tree->Applies(list); };
    relay.poll = [tree](ShardId list, std::uint64_t) {
      return PollCatalogVersion(tree.get(), list);
    };
    // Any replica may have responded, so the time only shows that this node is in contact.
    relay.publish = [this, tree](ShardId list, std::uint64_t version) {
      tree->Publish(list, {.version = version, .at = host_.world.Now()});
    };
  }
  catalog_.Start(std::move(relay));
}

runtime::Task<Status> StreamKeyspaces::AwaitOtherNodes(ShardId list, ShardId home,
                                                       std::uint64_t version, Instant deadline) {
  const placement::ClusterMapPtr map = host_.control.map();
  if (!host_.own_catalog.empty()) co_return Ok();
  const ShardLocator* const locator = host_.shards.directory().locator();
  if (locator != nullptr && locator->index() != 0) {
    const auto await = [list, home, version, deadline](const Reactor& first) {
      return first.streams->AwaitOtherNodes(list, home, version, deadline);
    };
    co_return co_await locator->Ask<void>(0, deadline, await);
  }
  if (host_.peers == nullptr) co_return Ok();
  std::set<NodeId> serving = NodesServing(*map, list, home, *host_.peers);
  const Instant now = host_.world.Now();
  std::erase_if(skipped_until_, [now](const auto& one) { return one.second <= now; });
  std::erase_if(serving,
                [this](NodeId id) { return id == host_.self || skipped_until_.contains(id); });
  // The caller may have more streams to remove by the same deadline.
  const Instant until = now + std::min(kAwaitNodesMax, (deadline - now) / 2);
  const std::vector<NodeId> nodes(serving.begin(), serving.end());
  std::vector<Status> results(nodes.size());
  const auto await = [&](std::size_t i) {
    return StoreResult(VersionRelay::AwaitCopyOn(host_.peers, nodes[i], Method::kCatalogVersion,
                                                 list, version, until),
                       &results[i]);
  };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), nodes.size(), kAwaitedNodesAtOnce,
                                  &await);
  Status all = Ok();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (results[i]) continue;
    if (results[i].error().code == ErrorCode::kTimedOut)
      skipped_until_[nodes[i]] = until + kSkipSlowNodeFor;
    all = std::move(results[i]);
  }
  co_return all;
}

}  // namespace coterie::node
