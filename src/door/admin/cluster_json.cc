#include "door/admin/cluster_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "clock/dot.h"
#include "clock/hybrid.h"
#include "door/admin/json_text.h"
#include "door/admin/lost_records.h"
#include "keyspace/explain.h"
#include "keyspace/redis_database.h"
#include "placement/drain.h"

namespace coterie::door::admin {
namespace {

/// Those whose addresses stood beside a node's name before there were others.
constexpr std::string_view kFirstDoors[] = {"etcd", "redis", "admin"};

using placement::ClusterMap;
using placement::Keyspace;
using placement::NodeInfo;
using placement::Phase;

std::string_view TextOf(node::Health health) {
  switch (health) {
    case node::Health::kAlive:
      return "alive";
    case node::Health::kSuspected:
      return "suspected";
    case node::Health::kDead:
      return "dead";
  }
  return "?";
}

void Append(std::string& list, std::string_view item) {
  if (!list.empty()) list += ',';
  list += item;
}

std::string HealthMembers(const ClusterMap& map, const node::NodeHealth& health, Instant now) {
  const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(now - health.since);
  const auto round_trip = std::chrono::duration_cast<std::chrono::microseconds>(health.round_trip);
  return fmt::format(
      R"("state":"{}","since_ms":{},"by":{},"round_trip_us":{},"route_around":{})",
      TextOf(health.health), since.count(),
      health.suspected_by == NodeId() ? "null" : Quote(map.NameOf(health.suspected_by)),
      health.round_trip == Duration::zero() ? "null" : fmt::to_string(round_trip.count()),
      health.route_around);
}

/// What is left on a machine that drains, and what that waits for.
std::string DrainJson(const ClusterMap& map, NodeId node,
                      const std::vector<node::NodeHealth>& health) {
  std::string list;
  for (const placement::DrainStep& step : placement::DrainStepsOf(map, node)) {
    const bool copied = step.copier != NodeId();
    const auto believed = std::ranges::find(health, step.copier, &node::NodeHealth::node);
    const bool silent = believed != health.end() && believed->health != node::Health::kAlive;
    Append(list, fmt::format(R"({{"keyspace":{},"replicas":{},"waits_for":{},"silent":{}}})",
                             Quote(step.keyspace), step.replicas,
                             Quote(fmt::format("{}{}{}", ToText(step.wait), copied ? " " : "",
                                               copied ? map.NameOf(step.copier) : "")),
                             silent));
  }
  return "[" + list + "]";
}

std::string NodeJson(const ClusterMap& map, const NodeInfo& node,
                     const std::vector<node::NodeHealth>& health, Instant now) {
  std::size_t replicas = 0;
  for (const auto& [name, keyspace] : map.keyspaces) {
    for (const placement::Shard& shard : keyspace.shards) {
      replicas += static_cast<std::size_t>(
          std::ranges::count(shard.replicas, node.id, &placement::ShardReplica::node));
    }
  }
  const auto believed = std::ranges::find(health, node.id, &node::NodeHealth::node);
  return fmt::format(
      R"({{"id":{},"name":{},"peer":{},{}"failure_domain":{},)"
      R"("draining":{},"drain":{},"replicas":{},"health":{}}})",
      node.id.value, Quote(node.name), Quote(node.peer), DoorMembers(node.addresses, R"("")"),
      Quote(node.failure_domain), node.draining,
      node.draining ? DrainJson(map, node.id, health) : "[]", replicas,
      believed == health.end() ? "null" : "{" + HealthMembers(map, *believed, now) + "}");
}

/// "", or who leads, where that is appointed; null: nobody now.
std::string LeadershipMember(const ClusterMap& map, const primary::Leadership& leadership) {
  if (leadership.epoch == Term()) return "";
  std::string in_sync;
  for (const NodeId node : leadership.in_sync) Append(in_sync, Quote(map.NameOf(node)));
  return fmt::format(
      R"(,"leadership":{{"epoch":{},"primary":{},"in_sync":[{}],"degrades":{}}})",
      leadership.epoch.value,
      leadership.primary == NodeId() ? "null" : Quote(map.NameOf(leadership.primary)), in_sync,
      leadership.degrades);
}

std::string ShardJson(const ClusterMap& map, const placement::Shard& shard) {
  std::string replicas;
  for (const placement::ShardReplica& replica : shard.replicas) {
    Append(replicas, fmt::format(R"({{"node":{},"name":{},"phase":"{}"}})", replica.node.value,
                                 Quote(map.NameOf(replica.node)), ToText(replica.phase)));
  }
  const std::string begin =
      shard.begin.empty() ? "" : fmt::format(R"(,"begin":{})", Quote(shard.begin));
  return fmt::format(R"({{"id":{},"epoch":{},"replicas":[{}]{}{}}})", shard.id.value,
                     shard.epoch.value, replicas, LeadershipMember(map, shard.leadership), begin);
}

}  // namespace

std::string DoorMembers(const placement::DoorAddresses& addresses, std::string_view closed) {
  std::string first, all;
  for (const std::string_view door : kFirstDoors) {
    const auto found = addresses.find(door);
    first += fmt::format(R"("{}":{},)", door,
                         found == addresses.end() ? std::string(closed) : Quote(found->second));
  }
  for (const auto& [door, address] : addresses) {
    Append(all, fmt::format("{}:{}", Quote(door), Quote(address)));
  }
  return first + R"("doors":{)" + all + "},";
}

std::string PromiseJson(const keyspace::Promise& promise) {
  const keyspace::Quorums quorums = keyspace::QuorumsOf(promise);
  const std::string ack =
      promise.ack == keyspace::Ack::kQuorum
          ? std::string()
          : fmt::format(R"(,"ack":"{}","copies":{},"on_timeout":"{}")", ToText(promise.ack),
                        promise.copies, ToText(promise.on_timeout));
  return fmt::format(
      R"({{"replicas":{},"read":{},"write":{},"conflict":"{}","durability":"{}"{}}})",
      quorums.replicas, quorums.read, quorums.write, ToText(promise.conflict),
      ToText(promise.durability), ack);
}

std::string KeyspaceJson(const ClusterMap& map, const Keyspace& keyspace) {
  std::string shards;
  for (const placement::Shard& shard : keyspace.shards) Append(shards, ShardJson(map, shard));
  const std::string partition =
      keyspace.promise.partition == keyspace::Partition::kUsual
          ? ""
          : fmt::format(R"(,"partition":"{}")", ToText(keyspace.promise.partition));
  return fmt::format(
      R"({{"name":{},"replication":"{}","promise":{},"shards":[{}],"redis_database":{}{}}})",
      Quote(keyspace.promise.name), ToText(keyspace.promise.replication),
      PromiseJson(keyspace.promise), shards,
      keyspace::RedisDatabaseText(keyspace.promise.redis_database, "null"), partition);
}

std::string KeyspacesJson(const ClusterMap& map) {
  std::string keyspaces;
  for (const auto& [name, keyspace] : map.keyspaces) Append(keyspaces, KeyspaceJson(map, keyspace));
  return fmt::format("{{\"version\":{},\"keyspaces\":[{}]}}\n", map.version, keyspaces);
}

std::string NodesJson(const ClusterMap& map, const std::vector<node::NodeHealth>& health,
                      Instant now) {
  std::string nodes;
  for (const auto& [id, node] : map.nodes) Append(nodes, NodeJson(map, node, health, now));
  return fmt::format("{{\"version\":{},\"nodes\":[{}]}}\n", map.version, nodes);
}

std::string HealthJson(const ClusterMap& map, const std::vector<node::NodeHealth>& health,
                       Instant now) {
  std::string list;
  for (const node::NodeHealth& one : health) {
    Append(list, fmt::format(R"({{"node":{},"id":{},{}}})", Quote(map.NameOf(one.node)),
                             one.node.value, HealthMembers(map, one, now)));
  }
  return "[" + list + "]";
}

std::string DigestJson(const ClusterMap& map, const Keyspace& keyspace,
                       const std::vector<node::ShardDigest>& digests) {
  std::string list;
  for (const placement::Shard& shard : keyspace.shards) {
    for (const placement::ShardReplica& replica : shard.replicas) {
      if (replica.phase != Phase::kActive) continue;
      const auto found = std::ranges::find_if(digests, [&](const node::ShardDigest& digest) {
        return digest.shard == shard.id && digest.node == replica.node;
      });
      const std::string head = fmt::format(R"({{"shard":{},"node":{},)", shard.id.value,
                                           Quote(map.NameOf(replica.node)));
      Append(list, found == digests.end()
                       ? head + R"("digest":null,"applied":null})"
                       : head + fmt::format(R"("digest":"{:016x}","applied":{}}})", found->digest,
                                            Quote(found->applied)));
    }
  }
  return fmt::format("{{\"keyspace\":{},\"digests\":[{}]}}\n", Quote(keyspace.promise.name), list);
}

std::string ConflictsJson(std::string_view node, const Keyspace& keyspace,
                          const node::Cells::Conflicts& conflicts) {
  std::string list;
  for (const cells::Conflict& one : conflicts.newest) {
    Append(
        list,
        fmt::format(
            R"({{"shard":{},"key":{},"element":{},"dot":{},"time_ms":{},"value":{},"winner":{}}})",
            one.shard.value, Quote(one.key), Quote(one.element), Quote(clock::ToText(one.dot)),
            clock::PhysicalMs(one.time), Quote(one.value), Quote(clock::ToText(one.winner))));
  }
  return fmt::format("{{\"keyspace\":{},\"node\":{},\"count\":{},\"newest\":[{}]}}\n",
                     Quote(keyspace.promise.name), Quote(node), conflicts.count, list);
}

std::string LostJson(std::string_view node, std::string_view keyspace,
                     const node::LostWrites& lost) {
  std::string list;
  const auto changes = RedisChangesOf(lost.newest);
  for (std::size_t n = 0; n < changes.size(); ++n) {
    const node::LostWrite& one = lost.newest[n];
    const std::string redis = !changes[n]
                                  ? ""
                                  : fmt::format(R"(,"redis_key":{},"change":{})",
                                                Quote(changes[n]->key), Quote(changes[n]->text));
    Append(list, fmt::format(
                     R"({{"shard":{},"epoch":{},"index":{},"key":{},"value":{},"restored":{}{}}})",
                     one.shard.value, one.epoch.value, one.index.value, Quote(one.key),
                     one.removed ? "null" : Quote(one.value), one.restored, redis));
  }
  return fmt::format("{{\"keyspace\":{},\"node\":{},\"count\":{},\"newest\":[{}]}}\n",
                     Quote(keyspace), Quote(node), lost.count, list);
}

}  // namespace coterie::door::admin
