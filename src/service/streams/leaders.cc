// Who leads a shard of streams. Kafka's clients must be told, and send their requests there.
#include <utility>

#include "service/streams/stream_keyspaces.h"

namespace coterie::node {

namespace {
/// The cached leader of a remote shard is refreshed on its next use after this time.
constexpr Duration kHeardFor = 1s;
constexpr Duration kFindWithin = 2s;
}  // namespace

runtime::Task<Result<streams::Reply>> StreamKeyspaces::AskHere(ShardId shard, Request request,
                                                               Instant deadline) {
  if (!host_.shards.HasReplica(shard)) co_return LedElsewhere(shard);
  request.set_passed(true);
  auto reply = co_await Ask(shard, std::move(request), deadline);
  co_return reply;
}

std::unexpected<Error> StreamKeyspaces::LedElsewhere(ShardId shard) const {
  const NodeId leader = PlaceOfShard(shard).leader;
  return Fail(leader == NodeId() ? ErrorCode::kNoLeader : ErrorCode::kNotLeader,
              "node " + std::to_string(leader.value) + " does");
}

StreamPlace StreamKeyspaces::PlaceOfShard(ShardId shard) const {
  StreamPlace place;
  const placement::ClusterMapPtr map = host_.control.map();
  const placement::Shard* const placed = map->FindShard(shard);
  if (placed == nullptr) return place;
  for (const placement::ShardReplica& one : placed->replicas) place.replicas.push_back(one.node);
  const ShardClient::Leader leader = host_.shards.LeaderOf(shard, Method::kStream);
  place.leader = leader.node;
  place.epoch = leader.term;
  if (host_.shards.HasReplica(shard)) return place;
  const bool stale =
      !host_.shards.IsConnected(leader.node) || leader.heard + kHeardFor < host_.world.Now();
  if (stale && finding_leader_.insert(shard).second) {
    scope_.Spawn(const_cast<StreamKeyspaces*>(this)->FindLeader(shard));
  }
  return place;
}

bool StreamKeyspaces::IsLedHere(ShardId shard) const {
  return host_.shards.HasReplica(shard) &&
         host_.shards.LeaderOf(shard, Method::kStream).node == host_.self;
}

runtime::Task<void> StreamKeyspaces::FindLeader(ShardId shard) {
  Request request;
  request.mutable_read_extent();
  const Instant deadline = host_.world.Now() + kFindWithin;
  (void)co_await AskFirmly(shard, std::move(request), deadline);  // its reply fills the cache
  finding_leader_.erase(shard);
}

}  // namespace coterie::node
