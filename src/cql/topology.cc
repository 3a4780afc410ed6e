#include "cql/topology.h"

#include <algorithm>
#include <map>

#include "cql/types/text.h"
#include "keyspace/tables.h"
#include "placement/data_centers.h"
#include "placement/hash_range.h"
#include "placement/plan.h"
#include "runtime/network.h"

namespace coterie::cql {
namespace {

std::optional<Endpoint> EndpointOf(std::string_view text) {
  const Result<runtime::Address> address = runtime::ParseAddress(text);
  const std::optional<std::string> bytes = address ? ParseInet(address->host) : std::nullopt;
  return bytes ? std::optional(Endpoint{*bytes, address->port}) : std::nullopt;
}

/// Before the first keyspace exists, the layout that it will probably get.
placement::ShardList RingShards(const placement::ClusterMap& map) {
  const placement::Keyspace* widest = nullptr;
  for (const auto& [name, keyspace] : map.keyspaces) {
    const bool wider = widest == nullptr || keyspace.promise.replicas > widest->promise.replicas;
    if (keyspace::HoldsTables(keyspace.promise) && wider) widest = &keyspace;
  }
  if (widest != nullptr) return widest->shards;
  const auto replicas = static_cast<std::uint32_t>(std::min<std::size_t>(map.nodes.size(), 3));
  const auto promise = keyspace::Complete(keyspace::TablesPromise("ring", replicas, {}));
  if (!promise) return {};
  const auto placed = placement::Place(map, *promise, ShardId(map.next_shard));
  return placed ? placed->shards : placement::ShardList();
}

}  // namespace

std::int64_t LastToken(const placement::ShardList& shards, std::size_t index) {
  const std::uint64_t last = placement::HashRangeOf(shards, index).last;
  return static_cast<std::int64_t>(last + (std::uint64_t{1} << 63));
}

std::vector<Peer> PeersOf(const placement::ClusterMap& map) {
  std::map<NodeId, std::vector<std::int64_t>> tokens;
  const placement::ShardList shards = RingShards(map);
  for (std::size_t i = 0; i < shards.size(); ++i) {
    std::vector<placement::ShardReplica> replicas = shards[i].replicas;
    std::erase_if(replicas,
                  [](const auto& replica) { return replica.phase != placement::Phase::kActive; });
    // Rotated, so that each node comes first for as many shards as the others.
    std::ranges::sort(replicas, {}, &placement::ShardReplica::node);
    for (std::size_t j = 0; j < replicas.size(); ++j) {
      tokens[replicas[(i + j) % replicas.size()].node].push_back(
          LastToken(shards, i) - static_cast<std::int64_t>(replicas.size() - 1 - j));
    }
  }
  std::vector<Peer> peers;
  for (const auto& [id, node] : map.nodes) {
    const auto native = node.addresses.find("cql");
    // Drivers ignore a node without a token. This one owns almost nothing.
    if (!tokens.contains(id)) tokens[id].push_back(INT64_MIN + static_cast<std::int64_t>(id.value));
    peers.push_back({id, native == node.addresses.end() ? std::nullopt : EndpointOf(native->second),
                     EndpointOf(node.peer), std::string(DataCenterOf(node)),
                     node.failure_domain.empty() ? "rack1" : node.failure_domain,
                     std::move(tokens[id])});
  }
  return peers;
}

}  // namespace coterie::cql
