#include "placement/data_centers.h"

#include <gtest/gtest.h>

#include <set>

#include "base/random.h"
#include "keyspace/tables.h"
#include "placement/test_map.h"

namespace coterie::placement {
namespace {

using ReplicasByDataCenter = decltype(keyspace::Promise::data_centers);

void AddToDataCenter(ClusterMap& map, const std::string& name) {
  const std::uint64_t id = map.next_node++;
  // The same rack names occur in every data center.
  testing::AddNode(map, id, "rack" + std::to_string(CountOpenNodes(map, name) % 3));
  map.nodes[NodeId(id)].data_center = name;
}

void DrawDataCenters(Random& random, keyspace::Promise& promise) {
  promise.data_centers.clear();
  for (promise.replicas = 0; promise.replicas == 0;) {
    for (const char* const name : {"a", "b", "c"}) {
      const auto replicas = static_cast<std::uint32_t>(random.Below(4));
      if (replicas > 0) promise.data_centers[name] = replicas;
      promise.replicas += replicas;
    }
  }
}

/// Returns whether anything changed.
bool PlanAndReport(ClusterMap& map) {
  bool changed = false;
  for (const ShardChange& change : NextSteps(map)) changed |= ApplyChange(map, change);
  for (const Shard& shard : map.keyspaces.at("k").shards) {
    for (const ShardReplica& replica : shard.replicas) {
      if (map.nodes.contains(replica.node))
        changed |= ApplyReport(map, shard.id, shard.epoch, replica.node);
    }
  }
  return changed;
}

void ExpectAsDeclared(const ClusterMap& map) {
  const Keyspace& keyspace = map.keyspaces.at("k");
  for (const Shard& shard : keyspace.shards) {
    ReplicasByDataCenter found;
    std::set<std::string> racks;
    for (const ShardReplica& replica : shard.replicas) {
      const NodeInfo& node = map.nodes.at(replica.node);
      EXPECT_TRUE(replica.phase == Phase::kActive && !node.draining);
      ++found[node.data_center];
      racks.insert(node.data_center + node.failure_domain);
    }
    EXPECT_EQ(found, keyspace.promise.data_centers) << testing::Text(shard.replicas);
    EXPECT_EQ(racks.size(), shard.replicas.size()) << testing::Text(shard.replicas);
  }
}

// Whatever is altered, added, drained or removed, also in the middle of moves, each data center
// ends with its declared replicas in distinct racks.
TEST(DataCenters, PlansEndAsDeclared) {
  for (std::uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ClusterMap map{.active_version = 10};
    for (int i = 0; i < 12; ++i) AddToDataCenter(map, std::string(1, "abc"[i % 3]));
    keyspace::Promise promise = keyspace::TablesPromise("k", 0, {});
    promise.shards = 8;
    DrawDataCenters(random, promise);
    ASSERT_TRUE(testing::AddKeyspace(map, promise));
    ExpectAsDeclared(map);
    for (int event = 0; event < 6; ++event) {
      if (random.Below(2) == 0) DrawDataCenters(random, map.keyspaces.at("k").promise);
      const NodeId old = std::next(map.nodes.begin(), random.Between(0, 11))->first;
      NodeInfo replacement = map.nodes.at(old);
      replacement.id = NodeId(map.next_node++);
      map.nodes[replacement.id] = replacement;
      map.nodes.at(old).draining = true;
      if (random.Below(2) == 0) map.nodes.erase(old);
      for (auto steps = random.Below(8); steps > 0; --steps) PlanAndReport(map);
    }
    for (int steps = 0; PlanAndReport(map); ++steps) ASSERT_LT(steps, 1000);
    ExpectAsDeclared(map);
  }
}

TEST(DataCenters, TooFewNodesAreRefused) {
  ClusterMap map;
  for (const char* const name : {"a", "a", "a", "b"}) AddToDataCenter(map, name);
  keyspace::Promise promise = keyspace::TablesPromise("k", 3, {});
  promise.shards = 1;
  promise.data_centers = {{"a", 1}, {"b", 2}};
  EXPECT_EQ(Place(map, promise, ShardId(16)).error().code, ErrorCode::kTooFewNodes);
}

}  // namespace
}  // namespace coterie::placement
