#pragma once

#include <gtest/gtest.h>

#include <string>

#include "coterie/control.pb.h"
#include "placement/hash_range.h"
#include "server/testing/cluster.h"

// Splits of leaderless shards at chosen moments, whatever their size.
namespace coterie::server::testing {

/// Of the running node that has the newest map.
inline node::Control& NewestControl(Cluster& cluster) {
  node::Control* newest = nullptr;
  for (const auto& [id, server] : cluster.servers()) {
    node::Control& control = server->node().control();
    if (newest == nullptr || control.map()->version > newest->map()->version) newest = &control;
  }
  COT_ASSERT(newest != nullptr);
  return *newest;
}

inline std::size_t CountShards(Cluster& cluster, const std::string& keyspace) {
  return NewestControl(cluster).map()->Find(keyspace)->shards.size();
}

inline void CreateSplittingKeyspace(Cluster& cluster, const keyspace::Promise& promise) {
  Simulation& sim = cluster.sim();
  EXPECT_TRUE(sim.RunUntil([&] { return NewestControl(cluster).map()->version != 0; }, 60s));
  const Status created =
      sim.BlockOn(NewestControl(cluster).CreateKeyspace(promise, sim.Now() + 20s));
  EXPECT_TRUE(created) << Describe(created.error());
}

enum class SplitStage { kCopying, kSealed, kHalfReported, kEnded };

/// Proposes to split a random shard, and runs until the split has reached `stage` or has ended.
inline void SplitUntil(Cluster& cluster, const std::string& keyspace, SplitStage stage) {
  Simulation& sim = cluster.sim();
  const placement::ClusterMapPtr map = NewestControl(cluster).map();
  const placement::ShardList& shards = map->Find(keyspace)->shards;
  const placement::Shard& chosen = shards[sim.random().Below(shards.size())];
  control::Command command;
  command.mutable_change_split()->set_shard(chosen.id.value);
  command.mutable_change_split()->set_epoch(chosen.epoch.value);
  std::ignore = sim.BlockOn(
      NewestControl(cluster).ProposeCommand(command.SerializeAsString(), sim.Now() + 1s));
  const auto reached = [&] {
    const placement::ClusterMapPtr now = NewestControl(cluster).map();
    const placement::Shard* const shard = now->FindShard(chosen.id);
    if (shard == nullptr || !placement::IsSplitting(*shard)) return true;
    if (stage == SplitStage::kCopying) return true;
    if (stage == SplitStage::kEnded || !shard->split.sealed) return false;
    return stage == SplitStage::kSealed || !shard->split.ready.empty();
  };
  EXPECT_TRUE(sim.RunUntil(reached, 30s)) << "the split neither ends nor is cancelled";
}

inline void SplitUntilAnyStage(Cluster& cluster, const std::string& keyspace) {
  SplitUntil(cluster, keyspace, static_cast<SplitStage>(cluster.sim().random().Below(4)));
}

}  // namespace coterie::server::testing
