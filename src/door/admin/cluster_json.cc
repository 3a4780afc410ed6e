#include "door/admin/cluster_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "base/feature.h"
#include "clock/dot.h"
#include "clock/hybrid.h"
#include "door/admin/lost_records.h"
#include "door/admin/placement_json.h"
#include "keyspace/data_model.h"
#include "keyspace/explain.h"
#include "keyspace/redis_database.h"
#include "keyspace/redis_patterns.h"
#include "placement/data_centers.h"
#include "placement/hash_range.h"

namespace coterie::door::admin {
namespace {

/// Those whose addresses stood beside a node's name before there were others.
constexpr std::string_view kFirstDoors[] = {"etcd", "redis", "admin"};

using placement::ClusterMap;
using placement::Keyspace;
using placement::NodeInfo;
using placement::Phase;

std::string_view HealthName(node::Health health) {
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

json::Value NameOrNull(const ClusterMap& map, NodeId node) {
  return node == NodeId() ? json::Value() : json::Value(map.NameOf(node));
}

json::Object NodeHealthJson(const ClusterMap& map, const node::NodeHealth& health, Instant now) {
  const auto since = std::chrono::duration_cast<std::chrono::milliseconds>(now - health.since);
  const auto round_trip = std::chrono::duration_cast<std::chrono::microseconds>(health.round_trip);
  const bool measured = health.round_trip != Duration::zero();
  return {{"state", HealthName(health.health)},
          {"since_ms", since.count()},
          {"by", NameOrNull(map, health.suspected_by)},
          {"round_trip_us", measured ? json::Value(round_trip.count()) : json::Value()},
          {"route_around", health.route_around}};
}

/// What is left on a machine that drains, and what that waits for.
json::Array DrainJson(NodeId node, const std::vector<node::NodeHealth>& health,
                      const std::vector<node::KeyspaceStatus>& data) {
  json::Array list;
  for (const node::KeyspaceStatus& status : data) {
    for (const node::DrainStep& step : status.drains) {
      if (step.node != node) continue;
      const auto believed = std::ranges::find(health, step.copier, &node::NodeHealth::node);
      const bool silent = believed != health.end() && believed->health != node::Health::kAlive;
      list.Add({{"keyspace", status.keyspace},
                {"replicas", step.copies},
                {"unit", step.unit},
                {"waits_for", step.waits_for},
                {"silent", silent}});
    }
  }
  return list;
}

json::Object NodeJson(const ClusterMap& map, const NodeInfo& node,
                      const std::vector<node::NodeHealth>& health, Instant now,
                      const std::vector<node::KeyspaceStatus>& data) {
  std::size_t replicas = 0;
  for (const auto& [name, keyspace] : map.keyspaces) {
    for (const placement::Shard& shard : keyspace.shards) {
      replicas += static_cast<std::size_t>(
          std::ranges::count(shard.replicas, node.id, &placement::ShardReplica::node));
    }
  }
  const auto believed = std::ranges::find(health, node.id, &node::NodeHealth::node);
  json::Object out{{"id", node.id.value}, {"name", node.name}, {"peer", node.peer}};
  out.Merge(ListenersJson(node.addresses, ""));
  return out.Add(
      {{"failure_domain", node.failure_domain},
       {"data_center", placement::DataCenterOf(node)},
       {"draining", node.draining},
       {"dead", node.dead},
       {"drain", node.draining ? DrainJson(node.id, health, data) : json::Array()},
       {"replicas", replicas},
       {"health", believed == health.end() ? json::Value() : NodeHealthJson(map, *believed, now)}});
}

json::Object ShardJson(const ClusterMap& map, const placement::Shard& shard, Borders borders) {
  json::Array replicas;
  for (const placement::ShardReplica& replica : shard.replicas) {
    replicas.Add({{"node", replica.node.value},
                  {"name", map.NameOf(replica.node)},
                  {"phase", ToText(replica.phase)}});
  }
  json::Object out{{"id", shard.id.value}, {"epoch", shard.epoch.value}, {"replicas", replicas}};
  if (const primary::Leadership& leadership = shard.leadership; leadership.epoch != Term()) {
    json::Array in_sync;
    for (const NodeId node : leadership.in_sync) in_sync.Add(map.NameOf(node));
    out.Add("leadership", json::Object{{"epoch", leadership.epoch.value},
                                       {"primary", NameOrNull(map, leadership.primary)},
                                       {"in_sync", in_sync},
                                       {"degrades", leadership.degrades}});
  }
  if (!shard.non_voters.empty()) {
    out.Add("non_voters", json::ArrayOf(shard.non_voters, [&](NodeId node) {
              return json::Object{{"node", node.value}, {"name", map.NameOf(node)}};
            }));
  }
  if (!shard.replaced.empty()) {
    out.Add("replaced", json::ArrayOf(shard.replaced, [&](NodeId node) {
              return json::Object{{"node", node.value}, {"name", map.NameOf(node)}};
            }));
  }
  if (shard.begin.empty()) return out;
  const Keyspace* const home = map.KeyspaceOf(shard.id);
  if (home != nullptr && placement::SplitsByHash(home->promise)) {
    out.Add("first_hash", fmt::format("{:016x}", placement::HashOfBound(shard.begin)));
  } else if (borders == Borders::kShown) {
    out.Add("begin", shard.begin);
  }
  return out;
}

}  // namespace

json::Object ListenersJson(const placement::DoorAddresses& addresses, const json::Value& closed) {
  json::Object out;
  for (const std::string_view door : kFirstDoors) {
    const auto found = addresses.find(door);
    out.Add(door, found == addresses.end() ? closed : json::Value(found->second));
  }
  return out.Add("doors", json::ObjectOf(addresses));
}

json::Object PromiseJson(const keyspace::Promise& promise) {
  const keyspace::Quorums quorums = keyspace::QuorumsOf(promise);
  json::Object out{{"replicas", quorums.replicas},
                   {"read", quorums.read},
                   {"write", quorums.write},
                   {"conflict", ToText(promise.conflict)},
                   {"durability", ToText(promise.durability)}};
  if (!promise.data_centers.empty()) {
    out.Add("data_centers", json::ArrayOf(promise.data_centers, [](const auto& entry) {
              return json::Object{{"name", entry.first}, {"replicas", entry.second}};
            }));
  }
  out.Merge(PlacementJson(promise.placement));
  if (promise.ack == keyspace::Ack::kQuorum) return out;
  return out.Add({{"ack", ToText(promise.ack)},
                  {"copies", promise.copies},
                  {"on_timeout", ToText(promise.on_timeout)}});
}

json::Object KeyspaceJson(const ClusterMap& map, const Keyspace& keyspace, Borders borders) {
  const keyspace::Promise& promise = keyspace.promise;
  json::Array shards;
  for (const placement::Shard& shard : keyspace.shards) shards.Add(ShardJson(map, shard, borders));
  json::Object out{{"name", promise.name},
                   {"replication", ToText(promise.replication)},
                   {"promise", PromiseJson(promise)},
                   {"shards", shards},
                   {"redis_database",
                    json::Value::Raw(keyspace::RedisDatabaseText(promise.redis_database, "null"))}};
  if (promise.default_replicas) out.Add("default_replicas", true);
  if (keyspace::HasEtcdModel(promise) &&
      HasFeature(map.active_version, Feature::kClosedToRedisPatterns))
    out.Add("redis_patterns", keyspace::IsCoveredByRedisPatterns(promise));
  out.Merge(KeyspacePlacementsJson(map, keyspace, borders));
  if (placement::SplitsByHash(promise) && placement::HasSplit(keyspace.shards)) {
    out.Add("initial_shards", promise.shards);
  }
  if (promise.partition == keyspace::Partition::kUsual) return out;
  return out.Add("partition", ToText(promise.partition));
}

json::Object KeyspacesJson(const ClusterMap& map) {
  json::Array keyspaces;
  for (const auto& [name, keyspace] : map.keyspaces)
    keyspaces.Add(KeyspaceJson(map, keyspace, Borders::kHidden));
  return {{"version", map.version}, {"keyspaces", keyspaces}};
}

json::Object NodesJson(const ClusterMap& map, const std::vector<node::NodeHealth>& health,
                       Instant now, const std::vector<node::KeyspaceStatus>& data) {
  json::Array nodes;
  for (const auto& [id, node] : map.nodes) nodes.Add(NodeJson(map, node, health, now, data));
  return {{"version", map.version}, {"nodes", nodes}};
}

json::Object DataStatusJson(const node::DataStatus& data) {
  const auto damage_json = [](const node::DataStatus::Damage& damage) {
    return json::Object{{"degraded", damage.degraded},
                        {"unreadable", damage.unreadable},
                        {"repair_bytes", damage.repair_bytes}};
  };
  json::Array disks;
  for (const node::DataStatus::Disk& disk : data.disks) {
    disks.Add({{"path", disk.path},
               {"used_bytes", disk.used_bytes},
               {"free_bytes", disk.free_bytes},
               {"total_bytes", disk.total_bytes},
               {"problem", json::OrNull(disk.problem)}});
  }
  json::Object out{{"keyspace", data.keyspace},
                   {"unit", data.unit},
                   {"hint", data.hint},
                   {"current", data.current},
                   {"counted_nodes", json::ArrayOf(data.counted_nodes, &NodeId::value)},
                   {"total", data.total},
                   {"can_lose", data.can_lose},
                   {"cluster", damage_json(data.cluster)},
                   {"local", damage_json(data.local)},
                   {"damaged_copies", data.damaged_copies},
                   {"needed_racks", json::ArrayOf(data.needed_racks)},
                   {"needed_data_centers", json::ArrayOf(data.needed_data_centers)},
                   {"pending", json::ArrayOf(data.pending)},
                   {"disks", disks}};
  if (data.share) out.Add("share", damage_json(data.share->damage).Add("total", data.share->total));
  return out;
}

json::Array HealthJson(const ClusterMap& map, const std::vector<node::NodeHealth>& health,
                       Instant now) {
  return json::ArrayOf(health, [&](const node::NodeHealth& one) {
    json::Object out{{"node", map.NameOf(one.node)}, {"id", one.node.value}};
    return out.Merge(NodeHealthJson(map, one, now));
  });
}

json::Object DigestJson(const ClusterMap& map, const Keyspace& keyspace,
                        const std::vector<node::ShardDigest>& digests) {
  json::Array list;
  for (const placement::Shard& shard : keyspace.shards) {
    for (const placement::ShardReplica& replica : shard.replicas) {
      if (replica.phase != Phase::kActive) continue;
      const auto found = std::ranges::find_if(digests, [&](const node::ShardDigest& digest) {
        return digest.shard == shard.id && digest.node == replica.node;
      });
      const bool known = found != digests.end();
      list.Add({{"shard", shard.id.value},
                {"node", map.NameOf(replica.node)},
                {"digest", json::OrNull(known ? fmt::format("{:016x}", found->digest) : "")},
                {"applied", known ? json::Value(found->applied) : json::Value()}});
    }
  }
  return {{"keyspace", keyspace.promise.name}, {"digests", list}};
}

json::Object ConflictsJson(std::string_view node, const Keyspace& keyspace,
                           const node::Cells::Conflicts& conflicts) {
  json::Array list;
  for (const cells::Conflict& one : conflicts.newest) {
    list.Add({{"shard", one.shard.value},
              {"key", one.key},
              {"element", one.element},
              {"dot", clock::ToText(one.dot)},
              {"time_ms", clock::PhysicalMs(one.time)},
              {"value", one.value},
              {"winner", clock::ToText(one.winner)}});
  }
  return {{"keyspace", keyspace.promise.name},
          {"node", node},
          {"count", conflicts.count},
          {"newest", list}};
}

json::Object LostJson(std::string_view node, std::string_view keyspace,
                      const node::LostWrites& lost) {
  json::Array list;
  const auto changes = RedisChangesOf(lost.newest);
  for (std::size_t n = 0; n < changes.size(); ++n) {
    const node::LostWrite& one = lost.newest[n];
    json::Object write{{"shard", one.shard.value},
                       {"epoch", one.epoch.value},
                       {"index", one.index.value},
                       {"key", one.key},
                       {"value", one.removed ? json::Value() : json::Value(one.value)},
                       {"restored", one.restored}};
    if (changes[n]) write.Add({{"redis_key", changes[n]->key}, {"change", changes[n]->text}});
    list.Add(write);
  }
  return {{"keyspace", keyspace}, {"node", node}, {"count", lost.count}, {"newest", list}};
}

}  // namespace coterie::door::admin
