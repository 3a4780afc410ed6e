#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "door/admin/admin_door.h"
#include "door/admin/cluster_json.h"
#include "door/admin/json_text.h"
#include "keyspace/explain.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/host/join.h"
#include "node/host/transport.h"
#include "node/kind/cells.h"
#include "node/kind/kv_keyspace.h"
#include "node/kind/log_health.h"
#include "node/kind/relays.h"
#include "node/kind/site_copies.h"
#include "placement/sites.h"

namespace coterie::door::admin {
namespace {

std::int64_t Millis(Duration d) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(d).count();
}

std::string PeerJson(const node::PeerStatus& peer, const node::GroupView& group) {
  std::string faults;
  if (peer.fault.cut) faults = "\"cut\"";
  if (peer.fault.delay > Duration::zero()) {
    faults += fmt::format("{}\"delay {}ms\"", faults.empty() ? "" : ",", Millis(peer.fault.delay));
  }
  const auto match = group.match.find(peer.id);
  return fmt::format(
      R"({{"id":{},"name":{},"connected":{},"last_heard_ms":{},"match":{},"faults":[{}]}})",
      peer.id.value, Quote(peer.name), peer.connected,
      peer.silent_for == Duration::max() ? -1 : Millis(peer.silent_for),
      match == group.match.end() ? 0 : match->second.value, faults);
}

/// `main` as its own replica knows it: true also before there is a map.
std::string MainJson(const node::GroupView& group) {
  const std::size_t voters = group.voters.size();
  return fmt::format(R"({{"name":"main","replication":"{}","replicas":{},"tolerates":{}}})",
                     keyspace::TraitsOf(keyspace::Promise{}).name, voters,
                     voters == 0 ? 0 : (voters - 1) / 2);
}

std::string SummariesJson(const placement::ClusterMap* map, const node::GroupView& group) {
  std::string list = MainJson(group);
  if (map == nullptr) return list;
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (name == "main") continue;
    const keyspace::Quorums quorums = keyspace::QuorumsOf(keyspace.promise);
    list += fmt::format(R"(,{{"name":{},"replication":"{}","replicas":{},"tolerates":{}}})",
                        Quote(name), ToText(keyspace.promise.replication), quorums.replicas,
                        std::min(quorums.ReadsSurvive(), quorums.WritesSurvive()));
  }
  return list;
}

std::string IdsJson(const std::vector<NodeId>& ids) {
  std::string list;
  for (const NodeId id : ids) list += fmt::format("{}{}", list.empty() ? "" : ",", id.value);
  return "[" + list + "]";
}

/// By whose way copies get the log, where the leader does not send it to them.
std::string RelaysJson(node::Replica& replica) {
  std::map<NodeId, std::vector<NodeId>> served;
  const node::RelayedLog* const log = node::RelayedLogOf(replica);
  if (log == nullptr) return "[]";
  for (const auto& [node, relay] : log->relays()) served[relay].push_back(node);
  std::string list;
  for (const auto& [relay, nodes] : served) {
    list += fmt::format(R"({}{{"id":{},"to":{}}})", list.empty() ? "" : ",", relay.value,
                        IdsJson(nodes));
  }
  return "[" + list + "]";
}

std::string GroupJson(std::string_view keyspace, node::Replica& replica, bool ready) {
  const node::ReplicaStatus status = replica.status();
  const node::GroupView group = replica.group();
  return fmt::format(
      R"({{"keyspace":{},"role":"{}","leader":{},"term":{},"ready":{},"voters":{},"outgoing":{},)"
      R"("learners":{},"relays":{}}})",
      Quote(keyspace), group.role, status.leader.value, status.term.value, ready,
      IdsJson(group.voters), IdsJson(group.outgoing), IdsJson(group.learners), RelaysJson(replica));
}

/// Of every keyspace with a log, this node's replica if it has one.
std::string GroupsJson(node::Node& node, const AdminParts& parts,
                       const placement::ClusterMap& map) {
  std::string list = GroupJson("main", node.kv(node::kMainShard)->replica(), node.ready());
  if (parts.directory == nullptr) return list;
  for (const auto& [name, keyspace] : map.keyspaces) {
    node::KvKeyspace* const here = name == "main" ? nullptr : parts.directory->kv(name);
    if (here == nullptr) continue;
    node::Replica& replica = here->replica();
    list += "," + GroupJson(name, replica, replica.status().leader != NodeId());
  }
  return list;
}

/// Per keyspace with Raft groups on this node: how many of its shards this node leads, how many it
/// has long known no leader of, and which replicas lag in those that it leads.
std::string LogsJson(node::Node& node, const placement::ClusterMap& map) {
  std::map<ShardId, node::LogHealth> here;
  for (node::LogHealth& log : node::LogHealthOf(node.ordered())) here[log.shard] = std::move(log);
  std::string list;
  for (const auto& [name, keyspace] : map.keyspaces) {
    int replicas = 0, led = 0, leaderless = 0;
    std::set<NodeId> behind;
    // The control group is no keyspace. It is on the same nodes as main.
    if (name == "main") behind.insert(here[ShardId()].behind.begin(), here[ShardId()].behind.end());
    for (const placement::Shard& shard : keyspace.shards) {
      const auto log = here.find(shard.id);
      if (log == here.end()) continue;
      ++replicas;
      led += log->second.leads ? 1 : 0;
      leaderless += log->second.leaderless ? 1 : 0;
      behind.insert(log->second.behind.begin(), log->second.behind.end());
    }
    if (replicas == 0) continue;
    list += fmt::format(R"({}{{"keyspace":{},"shards":{},"led":{},"leaderless":{},"behind":{}}})",
                        list.empty() ? "" : ",", Quote(name), keyspace.shards.size(), led,
                        leaderless, IdsJson({behind.begin(), behind.end()}));
  }
  return list;
}

/// Of the keyspaces whose sites order their own writes, those with a copy here: whether this node
/// leads its site, and how far it is behind the others.
std::string SitesJson(node::Node& node, const AdminParts& parts, const placement::ClusterMap& map) {
  std::string list;
  if (parts.directory == nullptr || parts.directory->cells() == nullptr) return list;
  node::Cells& cells = *parts.directory->cells();
  const node::SiteCopies* const copies = node::SiteCopiesOf(&cells);
  if (copies == nullptr) return list;
  const NodeId self = node.config().id;
  for (const auto& [name, keyspace] : map.keyspaces) {
    const placement::Shard& shard = keyspace.shards.front();
    if (!keyspace::HasSites(keyspace.promise) || !cells.store().HasShard(shard.id)) continue;
    std::string behind;
    for (const auto& [site, ms] :
         placement::BehindOf(map, self, cells.store().wall_ms(), copies->HeardUntil(shard.id))) {
      behind +=
          fmt::format(R"({}{{"site":{},"ms":{}}})", behind.empty() ? "" : ",", Quote(site), ms);
    }
    list += fmt::format(R"({}{{"keyspace":{},"site":{},"leads":{},"behind":[{}]}})",
                        list.empty() ? "" : ",", Quote(name), Quote(placement::SiteOf(map, self)),
                        cells.Serves(shard), behind);
  }
  return list;
}

std::string ConditionsJson(runtime::World& world) {
  std::string list;
  for (const auto& [key, condition] : world.conditions().all()) {
    const ConditionInfo& info = InfoOf(key.first);
    if (!list.empty()) list += ',';
    list += fmt::format(R"({{"name":"{}","severity":"{}","subject":{},"since_ms":{},"text":{},)"
                        R"("meaning":{},"hint":{}}})",
                        info.name, NameOf(info.severity), Quote(key.second),
                        Millis(world.Now() - condition.since), Quote(condition.text),
                        Quote(info.meaning), Quote(info.hint));
  }
  return list;
}

std::string ClockJson(runtime::World& world) {
  const WallInterval wall = world.WallNow();
  const WallInterval date = world.DateNow();
  const std::int64_t bound_ns = (wall.latest_ns - wall.earliest_ns) / 2;
  return fmt::format(
      R"({{"synchronized":{},"bound_ns":{},"bound_ms":{:.3f},"ahead_of_date_ms":{}}})",
      wall.synchronized, bound_ns, static_cast<double>(bound_ns) / 1e6,
      (wall.earliest_ns - date.earliest_ns) / 1'000'000);
}

}  // namespace

Status CheckKeyspaces(node::Node& node, const AdminParts& parts) {
  if (parts.control == nullptr) return Ok();
  const placement::ClusterMapPtr map = parts.control->map();
  if (map->version == 0) return Fail(ErrorCode::kNoKeyspace, "The cluster is being made.");
  if (parts.directory == nullptr) return Ok();
  for (const auto& [name, keyspace] : map->keyspaces) {
    for (const placement::Shard& shard : keyspace.shards) {
      const bool wanted = std::ranges::any_of(shard.replicas, [&node](const auto& replica) {
        return replica.node == node.config().id && replica.phase == placement::Phase::kActive;
      });
      // Of a site's copies one alone serves.
      const bool copy = keyspace::HasSites(keyspace.promise) &&
                        parts.directory->cells()->store().HasShard(shard.id);
      if (wanted && !copy && !parts.directory->IsOpen(keyspace, shard)) {
        return Fail(ErrorCode::kNotReplica, fmt::format("A shard of {} is not open yet.", name));
      }
    }
  }
  return Ok();
}

std::string StatusJson(node::Node& node, std::string_view version, const AdminParts& parts,
                       std::string_view lanes) {
  node::KvKeyspace& main = *node.kv(node::kMainShard);
  const node::ReplicaStatus status = main.replica().status();
  const node::GroupView group = main.replica().group();
  const node::NodeConfig& config = node.config();
  std::string peers;
  for (const node::PeerStatus& peer : node.transport().peers()) {
    if (!peers.empty()) peers += ',';
    peers += PeerJson(peer, group);
  }
  const placement::ClusterMapPtr map =
      parts.control == nullptr ? std::make_shared<placement::ClusterMap>() : parts.control->map();
  const auto health =
      parts.detector == nullptr ? std::vector<node::NodeHealth>() : parts.detector->view();
  return fmt::format(
      R"({{"node":{},"id":{},"version":{},"cluster":{},"cluster_id":"{:016x}","role":"{}",)"
      R"("leader":{},"term":{},"commit":{},"applied":{},"revision":{},"ready":{},"demo":{},)"
      R"("clock":{},{}"failure_domain":{},"map_version":{},)"
      R"("active_version":{},"peers":[{}],"health":{},)"
      R"("keyspaces":[{}],"groups":[{}],"sites":[{}],"lanes":{},"conditions":[{}],)"
      R"("logs":[{}],"state_bytes":{}}})"
      "\n",
      Quote(config.name), status.self.value, Quote(version), Quote(config.cluster),
      node.cluster_id(), group.role, status.leader.value, status.term.value, status.commit.value,
      status.applied.value, main.store().revision(),
      node.ready() && CheckKeyspaces(node, parts).has_value(), config.demo, ClockJson(node.world()),
      DoorMembers(node::SelfInfo(config).addresses, "null"), Quote(config.failure_domain),
      map->version, map->active_version, peers, HealthJson(*map, health, node.world().Now()),
      SummariesJson(map.get(), group), GroupsJson(node, parts, *map), SitesJson(node, parts, *map),
      lanes, ConditionsJson(node.world()), LogsJson(node, *map), main.store().approximate_bytes());
}

}  // namespace coterie::door::admin
