#include "door/redis/cluster_topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "door/redis/sentinel.h"

namespace coterie::door::redis {
namespace {

bool HasActiveReplica(const placement::Shard& shard, NodeId node) {
  return std::ranges::any_of(shard.replicas, [node](const placement::ShardReplica& replica) {
    return replica.node == node && replica.phase == placement::Phase::kActive;
  });
}

}  // namespace

std::string ClusterNodeId(NodeId node) { return fmt::format("{:040x}", node.value); }

ClusterTopology::ClusterTopology(const placement::ClusterMap& map,
                                 const placement::Keyspace& keyspace,
                                 std::vector<SlotMaster> masters, NodeId self,
                                 const std::vector<NodeId>& reachable)
    : keyspace_(keyspace), masters_(std::move(masters)), self_(self) {
  for (const auto& [id, info] : map.nodes) {
    std::optional<runtime::Address> address = RedisAddressOf(map, id);
    if (!address) continue;
    Node node{.id = id,
              .address = std::move(*address),
              .peer_port = runtime::ParseAddress(info.peer).value_or(runtime::Address()).port,
              .reachable = std::ranges::find(reachable, id) != reachable.end(),
              .master = MasterOf(id)};
    for (std::size_t i = 0; i < masters_.size(); ++i) {
      if (masters_[i].node != id) continue;
      const placement::SlotRange range = placement::SlotsOfShard(i, masters_.size());
      if (!node.slots.empty() && node.slots.back().end == range.begin) {
        node.slots.back().end = range.end;
      } else {
        node.slots.push_back(range);
      }
    }
    nodes_.push_back(std::move(node));
  }
}

// Even a node without any of the data is a replica: clients add up the DBSIZE of all masters.
NodeId ClusterTopology::MasterOf(NodeId node) const {
  if (std::ranges::find(masters_, node, &SlotMaster::node) != masters_.end()) return node;
  for (std::size_t i = 0; i < masters_.size(); ++i) {
    if (HasActiveReplica(keyspace_.shards[i], node)) return masters_[i].node;
  }
  return masters_.front().node;
}

std::vector<ShardId> ClusterTopology::ShardsOf(NodeId master) const {
  std::vector<ShardId> shards;
  for (std::size_t i = 0; i < masters_.size(); ++i) {
    if (masters_[i].node == master) shards.push_back(keyspace_.shards[i].id);
  }
  return shards;
}

Term ClusterTopology::EpochOf(NodeId master) const {
  Term highest;
  for (const SlotMaster& one : masters_) {
    if (one.node == master) highest = std::max(highest, one.term);
  }
  return highest;
}

std::vector<const ClusterTopology::Node*> ClusterTopology::GroupOf(NodeId master) const {
  std::vector<const Node*> group;
  for (const Node& node : nodes_) {
    if (node.master == master) group.insert(node.is_master() ? group.begin() : group.end(), &node);
  }
  return group;
}

void ClusterTopology::ReplySlots(Reply& reply) const {
  reply.Array(masters_.size());
  for (std::size_t i = 0; i < masters_.size(); ++i) {
    std::vector<const Node*> group = GroupOf(masters_[i].node);
    std::erase_if(group, [&](const Node* node) {
      const bool has_data = node->reachable && HasActiveReplica(keyspace_.shards[i], node->id);
      return !node->is_master() && !has_data;
    });
    const placement::SlotRange range = placement::SlotsOfShard(i, masters_.size());
    reply.Array(2 + group.size());
    reply.Integer(range.begin);
    reply.Integer(range.end - 1);
    for (const Node* const node : group) {
      reply.Array(4);
      reply.Bulk(node->address.host);
      reply.Integer(node->address.port);
      reply.Bulk(ClusterNodeId(node->id));
      reply.Map(0);
    }
  }
}

void ClusterTopology::ReplyShards(Reply& reply) const {
  reply.Array(static_cast<std::size_t>(std::ranges::count_if(nodes_, &Node::is_master)));
  for (const Node& master : nodes_) {
    if (!master.is_master()) continue;
    reply.Map(2);
    reply.Bulk("slots");
    reply.Array(2 * master.slots.size());
    for (const placement::SlotRange range : master.slots) {
      reply.Integer(range.begin);
      reply.Integer(range.end - 1);
    }
    const std::vector<const Node*> group = GroupOf(master.id);
    reply.Bulk("nodes");
    reply.Array(group.size());
    for (const Node* const node : group) {
      const auto field = [&reply](std::string_view name, std::string_view value) {
        reply.Bulk(name);
        reply.Bulk(value);
      };
      reply.Map(7);
      field("id", ClusterNodeId(node->id));
      reply.Bulk("port");
      reply.Integer(node->address.port);
      field("ip", node->address.host);
      field("endpoint", node->address.host);
      field("role", node->is_master() ? "master" : "replica");
      reply.Bulk("replication-offset");
      reply.Integer(0);
      field("health", node->reachable ? "online" : "fail");
    }
  }
}

std::string ClusterTopology::LineOf(const Node& node) const {
  std::string line =
      fmt::format("{} {}:{}@{} {}{}{} {} 0 0 {} {}", ClusterNodeId(node.id), node.address.host,
                  node.address.port, node.peer_port, node.id == self_ ? "myself," : "",
                  node.is_master() ? "master" : "slave", node.reachable ? "" : ",fail",
                  node.is_master() ? "-" : ClusterNodeId(node.master), EpochOf(node.master).value,
                  node.reachable ? "connected" : "disconnected");
  for (const placement::SlotRange range : node.slots) {
    line += fmt::format(" {}-{}", range.begin, range.end - 1);
  }
  return line;
}

void ClusterTopology::ReplyNodes(Reply& reply) const {
  std::string text;
  for (const Node& node : nodes_) text += LineOf(node) + '\n';
  reply.Verbatim(text);
}

void ClusterTopology::ReplyReplicas(std::string_view master_id, Reply& reply) const {
  const auto master = std::ranges::find_if(
      nodes_, [master_id](const Node& node) { return ClusterNodeId(node.id) == master_id; });
  if (master == nodes_.end()) {
    return reply.Error(fmt::format("ERR Unknown node {:.128}", master_id));
  }
  if (!master->is_master()) return reply.Error("ERR The specified node is not a master");
  const std::vector<const Node*> group = GroupOf(master->id);
  reply.Array(group.size() - 1);
  for (std::size_t i = 1; i < group.size(); ++i) reply.Bulk(LineOf(*group[i]));
}

// Clients refuse to connect in the state "fail", so it is "ok" while any shard can be used.
void ClusterTopology::ReplyInfo(bool cut_off, Reply& reply) const {
  const auto led = static_cast<std::size_t>(std::ranges::count(masters_, true, &SlotMaster::leads));
  const std::size_t served = led * (placement::kHashSlots / masters_.size());
  reply.Verbatim(
      fmt::format("cluster_state:{}\r\ncluster_slots_assigned:{}\r\ncluster_slots_ok:{}\r\n"
                  "cluster_slots_pfail:0\r\ncluster_slots_fail:{}\r\ncluster_known_nodes:{}\r\n"
                  "cluster_size:{}\r\ncluster_current_epoch:{}\r\ncluster_my_epoch:{}\r\n",
                  led > 0 && !cut_off ? "ok" : "fail", placement::kHashSlots, served,
                  placement::kHashSlots - served, nodes_.size(),
                  std::ranges::count_if(nodes_, &Node::is_master),
                  std::ranges::max(masters_, {}, &SlotMaster::term).term.value,
                  EpochOf(MasterOf(self_)).value));
}

}  // namespace coterie::door::redis
