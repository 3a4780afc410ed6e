#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "keyspace/promise.h"
#include "placement/shard.h"
#include "placement/shard_list.h"
#include "placement/shared_map.h"
#include "placement/table_schema.h"

namespace coterie::placement {

/// Where a machine's doors are, by their names: "host:port".
using DoorAddresses = std::map<std::string, std::string, std::less<>>;

/// A machine as the control keyspace knows it.
struct NodeInfo {
  NodeId id;
  std::string name;
  std::string peer;  ///< where the other nodes reach it: "host:port"
  DoorAddresses addresses{};
  std::string failure_domain{};  ///< "": its own
  bool draining = false;
  std::string data_center{};  ///< "": the default one (data_centers.h)
  bool encrypts = false;      ///< it encrypts its files
  bool dead = false;          ///< see dead_nodes.h
  std::string public_key{};   ///< see node/host/peer_keys.h; since version 13
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};

struct Keyspace {
  keyspace::Promise promise;
  /// By range in the order of their keys, the first from ""; else a power of two of them, by the
  /// top bits of the key's hash.
  ShardList shards;
  SharedTableSchema schema{};  ///< of a wide-column keyspace
  friend bool operator==(const Keyspace&, const Keyspace&) = default;
  /// The shard `key` falls in: by range, by the token that it begins with, or by the hash of
  /// its HashedPart. Requires: there are shards.
  const Shard& ShardOf(std::string_view key) const;
  /// The shard's own placement, or else the keyspace's.
  const keyspace::Placement& PlacementOf(const Shard& shard) const {
    return shard.placement ? *shard.placement : promise.placement;
  }
};

/// A node's entry is large, so its chunks are short.
using NodeMap = SharedMap<NodeId, NodeInfo, 16>;

/// What must never fork: machines, keyspaces, and which replica is where. An immutable value; the
/// control keyspace makes the next version. Versions share the nodes and shards that are unchanged.
struct ClusterMap {
  std::uint64_t version = 0;
  std::uint64_t next_shard = 16;  ///< below it: control (0), main (1), and room
  /// What every node knew when it was last raised: commands, formats and messages of later versions
  /// wait until it is raised again. Never lowered.
  std::uint32_t active_version = 1;
  std::uint64_t next_node = 1;  ///< an id below it that `nodes` lacks is of a removed machine
  NodeMap nodes;
  std::map<std::string, Keyspace, std::less<>> keyspaces;
  /// The cluster has outgrown groups and connections that include every node: only the voters
  /// replicate the control keyspace and `main`, and connections open on demand. Never cleared.
  bool large = false;
  friend bool operator==(const ClusterMap&, const ClusterMap&) = default;
  // Null: there is none.
  const Keyspace* Find(std::string_view name) const;
  /// The first by name that declares the database.
  const Keyspace* FindDatabase(std::uint32_t redis_database) const;
  const Shard* FindShard(ShardId id) const;
  /// For changing it. See ShardList::Edit.
  Shard* EditShard(ShardId id);
  /// The shard's keyspace; null: there is none.
  const Keyspace* KeyspaceOf(ShardId id) const;
  /// Of the shard's in-sync replicas and those that have reported, whose machines were removed.
  std::vector<NodeId> GoneOf(const Shard& shard) const;
  /// A machine that has left the map is told by its number: "#9".
  std::string NameOf(NodeId id) const;
};
using ClusterMapPtr = std::shared_ptr<const ClusterMap>;

/// The shards that were added, removed or changed, or whose keyspace has a new name, in ascending
/// order. If `after` was derived from `before`, the cost follows the number of changes.
std::vector<ShardId> ChangedShards(const ClusterMap& before, const ClusterMap& after);

/// 64-bit hash of a key (XXH64, seed 0); never changes.
std::uint64_t KeyHash(std::string_view key);
/// "{tag}" in a key hashes alone, as in Redis Cluster: what stands between the first '{' and the
/// next '}', unless it is empty; else the whole key.
std::string_view HashedPart(std::string_view key);

/// Whether there are nodes, and all of them encrypt their files.
inline bool AllNodesEncrypt(const ClusterMap& map) {
  for (const auto& [id, info] : map.nodes) {
    if (!info.encrypts) return false;
  }
  return !map.nodes.empty();
}

}  // namespace coterie::placement
