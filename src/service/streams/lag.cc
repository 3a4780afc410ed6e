// Which replicas are behind. Only a shard's leader knows, so other nodes ask it on demand.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "keyspace/streams.h"
#include "resilience/backoff.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

namespace {
constexpr Duration kLagReportValid = 1s;
constexpr Duration kLagCallTimeout = 2s;
}  // namespace

runtime::Task<void> StreamKeyspaces::RefreshLag(Instant until) {
  const placement::ClusterMapPtr map = host_.control.map();
  std::vector<ShardId> asked;
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::HoldsStreams(keyspace.promise)) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      LagReport& report = lag_[shard.id];
      StreamReplica* const here = host_.replica(shard.id);
      if (here != nullptr && here->replica().status().leading) {
        report.lagging = here->Lagging();
        continue;
      }
      if (report.asked + kLagReportValid > host_.world.Now()) continue;
      const NodeId leader = PlaceOfShard(shard.id).leader;
      const bool reachable = leader == host_.self || host_.shards.IsConnected(leader);
      if (!reachable) continue;
      report.asked = host_.world.Now();
      report.pending = true;
      asked.push_back(shard.id);
      scope_.Spawn(AskForLag(shard.id, leader));
    }
  }
  const auto pending = [this](ShardId shard) { return lag_[shard].pending; };
  resilience::Backoff backoff(resilience::kConflictRetry);
  while (std::ranges::any_of(asked, pending) && host_.world.Now() < until)
    co_await runtime::Sleep(host_.world.executor(), backoff.Next());
}

runtime::Task<void> StreamKeyspaces::AskForLag(ShardId shard, NodeId leader) {
  const Instant deadline = host_.world.Now() + kLagCallTimeout;
  const auto response =
      co_await host_.shards.CallNode(leader, shard, Method::kStreamLag, "", deadline);
  LagReport& report = lag_[shard];
  report.pending = false;
  if (!response) co_return;
  report.lagging.clear();
  std::string_view nodes = *response;
  while (const auto node = GetVarint(nodes)) report.lagging.emplace_back(*node);
}

std::vector<NodeId> StreamKeyspaces::LaggingOf(const StreamPartition& partition) const {
  const auto place = Locate(partition);
  const auto report = place ? lag_.find(place->shard) : lag_.end();
  return report == lag_.end() ? std::vector<NodeId>() : report->second.lagging;
}

}  // namespace coterie::node
