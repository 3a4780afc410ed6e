#include "service/relay/relays.h"

#include <algorithm>
#include <utility>

#include "keyspace/staging.h"
#include "node/host/peers.h"
#include "node/route/directory.h"
#include "node/route/shard_client.h"
#include "resilience/backoff.h"
#include "service/relay/relay.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr Duration kRelayLeaderCheck = 1s;
/// A node that has stopped responding must not use up the caller's time.
constexpr Duration kWakeAttemptTimeout = 2s;
}  // namespace

Relays::Relays(relay::Host host, ShardClient& shards, Peers& peers)
    : host_(std::move(host)), shards_(shards) {
  peers.OnCall(Method::kRelay, [this](NodeId, std::string body, Instant deadline) {
    return Answer(std::move(body), deadline);
  });
}

void Relays::Stop() {
  started_ = false;
  scope_.Cancel();
  for (const auto& [name, running] : std::exchange(running_, {})) running.relay->Stop();
}

void Relays::Start() {
  started_ = true;
  metrics_ = host_.world->metrics().AddSource([this](MetricSamples& samples) {
    for (const auto& [name, running] : running_) running.relay->Collect(samples);
  });
  scope_.Spawn(FollowLeaders());
}

bool Relays::RunsHere(const placement::Keyspace& keyspace) const {
  const ShardId first = keyspace.shards.front().id;
  return started_ && keyspace.promise.partition == keyspace::Partition::kRange &&
         shards_.HasReplica(first) &&
         shards_.LeaderOf(first, Method::kRange).node == host_.directory->self() &&
         !keyspace::IsStaged(keyspace.promise.name);
}

std::shared_ptr<relay::Relay> Relays::RelayOf(const placement::Keyspace& keyspace) {
  Running& running = running_[keyspace.promise.name];
  const ShardId first = keyspace.shards.front().id;
  if (running.relay != nullptr && running.first_shard == first) return running.relay;
  if (running.relay != nullptr) running.relay->Stop();
  running = {.first_shard = first,
             .relay = std::make_shared<relay::Relay>(host_, keyspace.promise.name, first)};
  running.relay->Start();
  return running.relay;
}

Task<void> Relays::FollowLeaders() {
  for (;; co_await runtime::Sleep(host_.world->executor(), kRelayLeaderCheck)) {
    const placement::ClusterMapPtr map = host_.directory->map();
    for (auto one = running_.begin(); one != running_.end();) {
      const placement::Keyspace* const keyspace = map->Find(one->first);
      if (keyspace != nullptr && RunsHere(*keyspace)) {
        ++one;
        continue;
      }
      one->second.relay->Stop();
      one = running_.erase(one);
    }
    for (const auto& [name, keyspace] : map->keyspaces) {
      if (RunsHere(keyspace)) RelayOf(keyspace);
    }
  }
}

Task<Result<effects::WakeReply>> Relays::Wake(effects::Wake wake, Instant deadline) {
  runtime::World& world = *host_.world;
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    auto reply = co_await WakeOnce(wake, std::min(deadline, world.Now() + kWakeAttemptTimeout));
    const Duration pause = backoff.Next();
    if (reply || reply.error().code == ErrorCode::kNoKeyspace || world.Now() + pause >= deadline)
      co_return reply;
    co_await runtime::Sleep(world.executor(), pause);
  }
}

Task<Result<effects::WakeReply>> Relays::WakeOnce(effects::Wake wake, Instant deadline) {
  const placement::ClusterMapPtr map = host_.directory->map();
  const placement::Keyspace* const keyspace = map->Find(wake.keyspace());
  if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, wake.keyspace());
  if (RunsHere(*keyspace)) {
    const std::shared_ptr<relay::Relay> relay = RelayOf(*keyspace);
    co_return co_await relay->Wake(std::move(wake), deadline);
  }
  const placement::Shard& first = keyspace->shards.front();
  NodeId to = shards_.LeaderOf(first.id, Method::kRange).node;
  // Only a replica knows the leader for sure, so a node without one may be forwarded once.
  const bool has_replica = shards_.HasReplica(first.id);
  if (!has_replica && !shards_.IsConnected(to) && !first.replicas.empty())
    to = first.replicas[host_.world->random().Below(first.replicas.size())].node;
  if (wake.forwarded() || to == NodeId() || to == host_.directory->self())
    co_return Fail(ErrorCode::kNoLeader);
  wake.set_forwarded(has_replica);
  COT_CO_ASSIGN(
      const std::string body,
      co_await shards_.CallNode(to, ShardId(), Method::kRelay, wake.SerializeAsString(), deadline));
  effects::WakeReply reply;
  if (!reply.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "a relay's response");
  co_return reply;
}

Task<Result<std::string>> Relays::Answer(std::string body, Instant deadline) {
  effects::Wake wake;
  if (!wake.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "a request to a relay");
  COT_CO_ASSIGN(const effects::WakeReply reply, co_await WakeOnce(std::move(wake), deadline));
  co_return reply.SerializeAsString();
}

}  // namespace coterie::node
