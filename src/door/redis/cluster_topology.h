#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "door/redis/wire/namespace.h"
#include "model/redis/reply/reply.h"
#include "placement/cluster_map.h"
#include "placement/hash_slot.h"
#include "runtime/network.h"

namespace coterie::door::redis {

/// The node that clients are told to use for a shard's slots.
struct SlotMaster {
  NodeId node;
  Term term;           ///< of the shard's leader; 0: it is not known
  bool leads = false;  ///< false: the shard has no reachable leader, and `node` stands in
};

/// 40 hexadecimal digits, as Redis names its nodes.
std::string ClusterNodeId(NodeId node);

/// One database as a Redis Cluster, and the replies that describe it.
///
/// A node can lead one shard and follow another, but clients keep one role for each node. So a node
/// is a master if it has slots, and otherwise the replica of exactly one master. Nodes without a
/// Redis listener are left out.
class ClusterTopology {
 public:
  /// `masters` has one for each of the keyspace's shards. `reachable` includes `self`. The keyspace
  /// outlives it.
  ClusterTopology(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                  std::vector<SlotMaster> masters, NodeId self,
                  const std::vector<NodeId>& reachable);

  /// The node itself if it is a master.
  NodeId MasterOf(NodeId node) const;
  /// The shards whose slots the node has, in order.
  std::vector<ShardId> ShardsOf(NodeId master) const;

  void ReplySlots(Reply& reply) const;
  void ReplyShards(Reply& reply) const;
  void ReplyNodes(Reply& reply) const;
  void ReplyReplicas(std::string_view master_id, Reply& reply) const;
  /// `cut_off`: this node reaches no majority of the cluster.
  void ReplyInfo(bool cut_off, Reply& reply) const;

 private:
  struct Node {
    NodeId id;
    runtime::Address address;
    std::uint16_t peer_port = 0;
    bool reachable = false;
    NodeId master;
    std::vector<placement::SlotRange> slots;  ///< adjacent ranges are merged

    bool is_master() const { return master == id; }
  };

  /// The highest term of the master's shards.
  Term EpochOf(NodeId master) const;
  std::string LineOf(const Node& node) const;
  /// The master first.
  std::vector<const Node*> GroupOf(NodeId master) const;

  const placement::Keyspace& keyspace_;
  const std::vector<SlotMaster> masters_;
  const NodeId self_;
  std::vector<Node> nodes_;
};

}  // namespace coterie::door::redis
