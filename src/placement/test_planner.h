#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/contains.h"
#include "placement/cluster_load.h"
#include "placement/test_map.h"

namespace coterie::placement::testing {

inline constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20U;
inline constexpr std::uint64_t kTebibyte = std::uint64_t{1} << 40U;

/// A map with loads, whose replicas report as soon as they are asked.
struct PlannedCluster {
  struct Moved {
    std::size_t rounds = 0;
    std::size_t replicas = 0;
    std::uint64_t bytes = 0;
  };

  PlannedCluster() { map.active_version = 11; }

  NodeId Add(std::string domain = "", std::string data_center = "") {
    const NodeId id(map.next_node++);
    AddNode(map, id.value, std::move(domain));
    map.nodes[id].data_center = std::move(data_center);
    return id;
  }
  void AddMany(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) Add();
  }
  Status Create(std::string name, std::uint32_t shards, keyspace::Placement placement = {}) {
    return AddKeyspace(map, {.name = std::move(name),
                             .replication = keyspace::Replication::kRaft,
                             .replicas = 3,
                             .shards = shards,
                             .placement = std::move(placement)});
  }
  const ShardList& shards(const std::string& name = "k") const { return map.Find(name)->shards; }
  /// Reports the size of each shard of "k", by its position.
  void SetBytes(const std::function<std::uint64_t(std::size_t)>& bytes) {
    for (std::size_t i = 0; i < shards().size(); ++i) {
      ShardLoad& reported = load.shards[shards()[i].id];
      reported.leader = shards()[i].replicas.front().node;
      reported.bytes = bytes(i);
    }
  }
  void SetRequests(ShardId shard, double requests) {
    load.shards[shard].requests = requests;
    load.shards[shard].sustained = requests;
  }

  /// The sum of `amount` over the replicas of "k" on each node of the map.
  std::map<NodeId, double> Sums(const std::function<double(const ShardLoad&)>& amount) const {
    std::map<NodeId, double> sums;
    for (const auto& [id, node] : map.nodes) sums[id] = 0;
    for (const Shard& shard : shards()) {
      for (const ShardReplica& replica : shard.replicas)
        sums[replica.node] += amount(load.shards.at(shard.id));
    }
    return sums;
  }
  std::map<NodeId, double> Bytes() const {
    return Sums([](const ShardLoad& shard) { return static_cast<double>(shard.bytes); });
  }

  /// Makes the next changes and the reports that they wait for. False: there were none.
  bool Step(Moved& moved) {
    const std::vector<ShardChange> changes = NextSteps(map, load);
    for (const ShardChange& change : changes) {
      const Shard before = *map.FindShard(change.shard);
      const auto reported = load.shards.find(change.shard);
      const std::uint64_t bytes = reported == load.shards.end() ? 0 : reported->second.bytes;
      EXPECT_TRUE(ApplyChange(map, change));
      for (const ShardReplica& replica : change.replicas) {
        ApplyReport(map, change.shard, before.epoch + 1, replica.node);
        if (RangeContains(before.replicas, replica.node, &ShardReplica::node)) continue;
        ++moved.replicas;
        moved.bytes += bytes;
        if (on_join) on_join(before, replica.node);
      }
      if (ShardLoad* const led = load.shards.Edit(change.shard))
        led->leader = change.replicas.front().node;
    }
    moved.rounds += changes.empty() ? 0 : 1;
    return !changes.empty();
  }
  Moved Settle() {
    Moved moved;
    while (Step(moved)) {
      if (moved.rounds < 2000) continue;
      ADD_FAILURE() << "the moves do not end";
      break;
    }
    return moved;
  }

  ClusterMap map;
  ClusterLoad load;
  std::function<void(const Shard&, NodeId)> on_join;
};

/// The least value divided by the greatest.
inline double EvennessOf(const std::map<NodeId, double>& sums) {
  const auto [least, most] =
      std::ranges::minmax_element(sums, {}, [](const auto& sum) { return sum.second; });
  return least->second / most->second;
}

}  // namespace coterie::placement::testing
