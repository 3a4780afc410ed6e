#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "placement/cluster_map.h"

namespace coterie::cql {

/// An IP address as an inet value, and a port.
struct Endpoint {
  std::string address;
  std::uint16_t port = 0;
  friend auto operator<=>(const Endpoint&, const Endpoint&) = default;
};

/// A node as drivers see it.
struct Peer {
  NodeId id;
  std::optional<Endpoint> native;     ///< nullopt: it has no CQL listener with an IP address
  std::optional<Endpoint> internode;  ///< nullopt: it has a host name
  std::string data_center;
  std::string rack;
  std::vector<std::int64_t> tokens;
};

/// Drivers find replicas by walking one ring. Each shard has one token for each of its replicas at
/// its end, so that the walk finds exactly those. The ring is that of the keyspace with the most
/// replicas; for a keyspace that is placed differently a request may take one more hop.
std::vector<Peer> PeersOf(const placement::ClusterMap& map);

/// The greatest token of the shard with this index.
std::int64_t LastToken(const placement::ShardList& shards, std::size_t index);

}  // namespace coterie::cql
