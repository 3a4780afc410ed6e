#include "door/redis/slot_masters.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "door/redis/sentinel.h"
#include "model/redis/types/gather.h"
#include "model/redis/words/command_slot.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::door::redis {
namespace {

constexpr Duration kRemoteLeaderKept = 1s;
constexpr Duration kLeaderPollInterval = 50ms;

bool IsPlacedOn(const placement::Shard& shard, NodeId node) {
  return std::ranges::find(shard.replicas, node, &placement::ShardReplica::node) !=
         shard.replicas.end();
}

}  // namespace

bool SlotMasters::Reaches(NodeId node) const {
  return node == router_.directory().self() || (node != NodeId() && router_.IsConnected(node));
}

bool SlotMasters::Serves(const placement::ClusterMap& map, NodeId node) const {
  return Reaches(node) && RedisAddressOf(map, node).has_value();
}

SlotMasters::Leader SlotMasters::LeaderOf(const placement::Shard& shard) const {
  if (IsPlacedOn(shard, router_.directory().self())) {
    if (!router_.HasReplica(shard.id)) return {};
    return router_.LeaderOf(shard.id, node::Method::kRedisCommand);
  }
  const auto found = remote_leaders_.find(shard.id);
  const bool known = found != remote_leaders_.end() && IsPlacedOn(shard, found->second.node);
  return known ? found->second : Leader();
}

// The stand-in is chosen by a fixed order, so that nodes agree on it.
SlotMaster SlotMasters::MasterOf(const placement::ClusterMap& map,
                                 const placement::Shard& shard) const {
  const Leader leader = LeaderOf(shard);
  SlotMaster master{.node = leader.node, .term = leader.term, .leads = Reaches(leader.node)};
  if (Serves(map, master.node)) return master;
  for (const placement::ShardReplica& replica : shard.replicas) {
    master.node = replica.node;
    if (replica.phase == placement::Phase::kActive && Serves(map, master.node)) return master;
  }
  for (const auto& [id, info] : map.nodes) {
    master.node = id;
    if (Serves(map, id)) return master;
  }
  master.node = router_.directory().self();
  return master;
}

// A replica redirects only to the leader of its newest term, and that node's term is no older. So
// redirections cannot form a cycle among replicas, and other nodes redirect only to replicas.
std::string SlotMasters::Redirect(const Context& context, node::RedisClusterMode mode,
                                  Words words) const {
  const CommandSlot found = SlotOfCommand(*context.command, words);
  const placement::Keyspace& keyspace = *context.keyspace;
  if (!found.slot || (!found.error.empty() && IsSharded(keyspace))) return "";
  const std::size_t index = mode == node::RedisClusterMode::kYes
                                ? placement::ShardIndexOfSlot(*found.slot, keyspace.shards.size())
                                : 0;
  const placement::Shard& shard = keyspace.shards[index];
  const NodeId self = router_.directory().self();
  const NodeId leader = LeaderOf(shard).node;
  if (leader == self) return "";
  const NodeId master = MasterOf(*context.map, shard).node;
  if (IsPlacedOn(shard, self) ? master != leader : !IsPlacedOn(shard, master)) return "";
  const auto address = RedisAddressOf(*context.map, master);
  return address ? fmt::format("MOVED {} {}:{}", *found.slot, address->host, address->port) : "";
}

ClusterTopology SlotMasters::TopologyOf(const Context& context, node::RedisClusterMode mode) const {
  const placement::ClusterMap& map = *context.map;
  std::vector<SlotMaster> masters;
  masters.reserve(context.keyspace->shards.size());
  for (const placement::Shard& shard : context.keyspace->shards) {
    masters.push_back(MasterOf(map, shard));
    // Clients that cannot be distinguished get the whole database from KEYS, SCAN and DBSIZE, which
    // a cluster client would count once for each master.
    if (mode != node::RedisClusterMode::kYes) masters.back().node = masters.front().node;
  }
  std::vector<NodeId> reachable;
  for (const auto& [id, info] : map.nodes) {
    if (Reaches(id)) reachable.push_back(id);
  }
  return {map, *context.keyspace, std::move(masters), router_.directory().self(), reachable};
}

bool SlotMasters::KnowsLeader(const placement::Shard& shard) const {
  const Leader leader = LeaderOf(shard);
  return Reaches(leader.node) && world_.Now() < leader.heard + kRemoteLeaderKept;
}

bool SlotMasters::KnowsLeaders(const Context& context) const {
  return std::ranges::all_of(context.keyspace->shards,
                             [this](const placement::Shard& shard) { return KnowsLeader(shard); });
}

runtime::Task<bool> SlotMasters::AwaitLeaders(Context context, Instant until) {
  std::erase_if(remote_leaders_, [&context](const auto& one) {
    return context.map->FindShard(one.first) == nullptr;
  });
  context.deadline = until;
  while (!KnowsLeaders(context)) {
    if (world_.Now() >= until) co_return false;
    std::vector<runtime::Task<bool>> questions;
    for (const placement::Shard& shard : context.keyspace->shards) {
      if (KnowsLeader(shard) || IsPlacedOn(shard, router_.directory().self())) continue;
      questions.push_back(AskForLeader(context, shard.id));
    }
    co_await All(world_.executor(), std::move(questions));
    if (!KnowsLeaders(context)) co_await runtime::Sleep(world_.executor(), kLeaderPollInterval);
  }
  co_return true;
}

runtime::Task<NodeId> SlotMasters::FindLeader(Context context) {
  const placement::Shard* const shard = RoutedShardOf(context);
  if (shard == nullptr) co_return NodeId();
  if (!KnowsLeader(*shard) && !IsPlacedOn(*shard, router_.directory().self()))
    co_await AskForLeader(context, shard->id);
  co_return LeaderOf(*shard).node;
}

runtime::Task<bool> SlotMasters::AskForLeader(Context context, ShardId shard) {
  Context question{.command = &RowOf(CommandId::kCluster),
                   .keyspace = context.keyspace,
                   .map = context.map,
                   .deadline = context.deadline,
                   .shard = IsSharded(*context.keyspace) ? shard : ShardId()};
  OwnedWords words = {"CLUSTER", "LEADER"};
  const std::string reply = co_await forwarder_.PassOn(std::move(question), std::move(words));
  const auto numbers = ElementsOf(reply);
  if (!numbers || numbers->size() != 2) co_return false;
  const auto number = [](std::string_view element) {
    return static_cast<std::uint64_t>(IntegerOf(element).value_or(0));
  };
  remote_leaders_[shard] = {.node = NodeId(number(numbers->front())),
                            .term = Term(number(numbers->back())),
                            .heard = world_.Now()};
  co_return true;
}

std::string SlotMasters::ServeLeader(const Context& context) const {
  const placement::Shard* const shard = RoutedShardOf(context);
  const Leader leader = shard == nullptr ? Leader() : LeaderOf(*shard);
  std::string out;
  Reply reply(out);
  reply.Array(2);
  reply.Integer(static_cast<std::int64_t>(leader.node.value));
  reply.Integer(static_cast<std::int64_t>(leader.term.value));
  return out;
}

}  // namespace coterie::door::redis
