#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>

#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "keyspace/explain.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/control/apply.h"
#include "node/host/demo_delay.h"
#include "node/host/join.h"
#include "node/host/transport.h"
#include "node/kind/cells.h"
#include "node/kind/log_health.h"
#include "node/kind/site_copies.h"
#include "node/route/kv_client.h"
#include "node/route/shard_client.h"
#include "placement/data_centers.h"
#include "placement/map_tree.h"
#include "placement/sites.h"
#include "runtime/turns.h"
#include "service/backup/backups.h"
#include "service/migration/migrations.h"

namespace coterie::door::admin {
namespace {

/// A reactor's load is averaged over at least this long.
constexpr Duration kLoadTime = 1s;
/// A disk is short of space with less than this part of it free.
constexpr std::uint64_t kShortOfSpaceDivisor = 10;

std::int64_t Millis(Duration d) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(d).count();
}

/// `distance`: the delay that is no fault (node::DemoDelayTo).
json::Object PeerJson(const node::PeerStatus& peer, const node::GroupView& group,
                      Duration distance) {
  json::Array faults;
  if (peer.fault.cut) faults.Add("cut");
  if (peer.fault.delay > distance) {
    faults.Add(fmt::format("delay {}ms", Millis(peer.fault.delay)));
  }
  const auto match = group.match.find(peer.id);
  // In a large cluster most peers never send anything, and gossip speaks for them.
  const Duration silent_for = peer.alive_by_gossip ? Duration::zero() : peer.silent_for;
  return {{"id", peer.id.value},
          {"name", peer.name},
          {"connected", peer.connected},
          {"last_heard_ms", silent_for == Duration::max() ? -1 : Millis(silent_for)},
          {"match", match == group.match.end() ? 0 : match->second.value},
          {"faults", faults}};
}

/// Whether a brief status leaves the peer out.
bool IsUnremarkable(const node::PeerStatus& peer, Duration distance) {
  return peer.connected && peer.alive_by_gossip && !peer.fault.cut && peer.fault.delay <= distance;
}

json::Array SummariesJson(const placement::ClusterMap& map, const node::GroupView& group) {
  // `main` as its own replica knows it: true also before there is a map.
  const std::size_t voters = map.large ? placement::VotersOf(map).size() : group.voters.size();
  json::Array list;
  list.Add({{"name", "main"},
            {"replication", keyspace::TraitsOf(keyspace::Promise{}).name},
            {"replicas", voters},
            {"tolerates", voters == 0 ? 0 : (voters - 1) / 2}});
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (name == "main") continue;
    const keyspace::Quorums quorums = keyspace::QuorumsOf(keyspace.promise);
    list.Add({{"name", name},
              {"replication", ToText(keyspace.promise.replication)},
              {"replicas", quorums.replicas},
              {"tolerates", std::min(quorums.ReadsSurvive(), quorums.WritesSurvive())}});
  }
  return list;
}

json::Array IdsJson(const std::vector<NodeId>& ids) { return json::ArrayOf(ids, &NodeId::value); }

/// By whose way copies get the log, where the leader does not send it to them.
json::Array RelaysJson(const std::map<NodeId, NodeId>& relays) {
  std::map<NodeId, std::vector<NodeId>> served;
  for (const auto& [node, relay] : relays) served[relay].push_back(node);
  json::Array list;
  for (const auto& [relay, nodes] : served) list.Add({{"id", relay.value}, {"to", IdsJson(nodes)}});
  return list;
}

json::Object GroupJson(std::string_view keyspace, const node::LogHealth::Details& details,
                       bool ready) {
  const node::ReplicaStatus& status = details.status;
  const node::GroupView& group = details.group;
  return {{"keyspace", keyspace},
          {"role", group.role},
          {"leader", status.leader.value},
          {"term", status.term.value},
          {"ready", ready},
          {"voters", IdsJson(group.voters)},
          {"outgoing", IdsJson(group.outgoing)},
          {"learners", IdsJson(group.learners)},
          {"relays", RelaysJson(details.relays)}};
}

/// Of every keyspace with a log, this node's replica if it has one.
json::Array GroupsJson(node::Node& node, const AdminParts& parts,
                       const placement::ClusterMap& map) {
  json::Array list;
  std::map<ShardId, node::LogHealth::Details> here;
  for (node::LogHealth& log : node::LogHealthOf(node.ordered())) {
    if (log.details) here[log.shard] = std::move(*log.details);
  }
  if (node.serves_main()) list.Add(GroupJson("main", here[node::kMainShard], node.ready()));
  if (parts.directory == nullptr) return list;
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (name == "main" || keyspace.shards.empty()) continue;
    const auto log = here.find(keyspace.shards.front().id);
    if (log == here.end()) continue;
    list.Add(GroupJson(name, log->second, log->second.status.leader != NodeId()));
  }
  return list;
}

/// Per keyspace with Raft groups on this node: how many of its shards this node leads, how many it
/// has long known no leader of, and which replicas lag in those that it leads.
json::Array LogsJson(const std::vector<node::KeyspaceStatus>& keyspaces) {
  json::Array list;
  for (const node::KeyspaceStatus& status : keyspaces) {
    if (!status.logs) continue;
    list.Add({{"keyspace", status.keyspace},
              {"shards", status.logs->shards},
              {"led", status.logs->led},
              {"leaderless", status.logs->leaderless},
              {"behind", json::ArrayOf(status.logs->behind, &NodeId::value)}});
  }
  return list;
}

/// Whether this node leads its site of a multi-leader keyspace, and how far it is behind the
/// others. Error kNotReplica: the directory's reactor has no copy.
Result<json::Object> SiteJson(const node::Directory& directory, const placement::ClusterMap& map,
                              const placement::Keyspace& keyspace) {
  const placement::Shard& shard = keyspace.shards.front();
  node::Cells& cells = *directory.cells();
  const node::SiteCopies* const copies = cells.site_copies();
  if (copies == nullptr || !cells.Holds(shard.id)) return Fail(ErrorCode::kNotReplica);
  json::Array behind;
  for (const auto& [site, ms] :
       placement::BehindOf(map, directory.self(), cells.WallMs(), copies->HeardUntil(shard.id))) {
    behind.Add({{"site", site}, {"ms", ms}});
  }
  return json::Object{{"keyspace", keyspace.promise.name},
                      {"site", placement::SiteOf(map, directory.self())},
                      {"leads", cells.Serves(shard)},
                      {"behind", behind}};
}

runtime::Task<json::Array> SitesJson(Call* call) {
  constexpr Duration kReactorTimeout = 250ms;  // the status must not wait for a stuck reactor
  json::Array list;
  const node::Directory* const directory = call->parts.directory;
  if (directory == nullptr || directory->cells() == nullptr) co_return list;
  const placement::ClusterMapPtr map = directory->map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!keyspace::HasSites(keyspace.promise)) continue;
    Result<json::Object> site = SiteJson(*directory, *map, keyspace);
    if (const std::size_t owner = directory->ReactorOf(keyspace.shards.front().id); owner != 0) {
      const auto read = [map, of = &keyspace](const node::Reactor& there) {
        return runtime::Ready(SiteJson(there.shards->directory(), *map, *of));
      };
      site = co_await directory->locator()->Ask<json::Object>(owner, call->Now() + kReactorTimeout,
                                                              read);
    }
    if (site) list.Add(*site);
  }
  co_return list;
}

/// Empty unless a disk of this node is short of space.
json::Array ReclamationJson(const Call& call, const std::vector<node::KeyspaceStatus>& keyspaces) {
  const Conditions& conditions = call.node.world().conditions();
  bool needed = conditions.Holds(ConditionKind::kDiskFull) ||
                conditions.Holds(ConditionKind::kDiskNearlyFull);
  for (const node::KeyspaceStatus& status : keyspaces) {
    if (!status.data) continue;
    for (const node::DataStatus::Disk& disk : status.data->disks)
      needed = needed || disk.free_bytes < disk.total_bytes / kShortOfSpaceDivisor;
  }
  json::Array list;
  if (!needed) return list;
  for (const auto& [name, one] : call.state.backups->DescribeReclamation())
    list.Add({{"keyspace", name}, {"how", one.how}, {"pending", json::OrNull(one.pending)}});
  return list;
}

/// The answers of the data models.
runtime::Task<json::Object> SurveyJson(Call* call) {
  constexpr Duration kSurveyTimeout = 200ms;  // after that, the previous counts are reported
  json::Array logs, data, reclamation;
  if (call->state.backups != nullptr) {
    std::optional<Instant> recount_until;
    if (call->Query("fresh") == "1") recount_until = call->Now() + kSurveyTimeout;
    const auto keyspaces = co_await call->state.backups->Survey(recount_until);
    logs = LogsJson(keyspaces);
    reclamation = ReclamationJson(*call, keyspaces);
    for (const node::KeyspaceStatus& status : keyspaces) {
      if (status.data) data.Add(DataStatusJson(*status.data));
    }
  }
  co_return json::Object{{"logs", logs}, {"data", data}, {"reclamation", reclamation}};
}

json::Array ConditionsJson(runtime::World& world) {
  json::Array list;
  for (const auto& [key, condition] : world.conditions().all()) {
    const ConditionInfo& info = InfoOf(key.first);
    list.Add({{"name", info.name},
              {"severity", NameOf(info.severity)},
              {"subject", key.second},
              {"since_ms", Millis(world.Now() - condition.since)},
              {"text", condition.text},
              {"meaning", info.meaning},
              {"hint", info.hint}});
  }
  return list;
}

json::Array MigrationsJson(node::Migrations* migrations) {
  json::Array list;
  if (migrations == nullptr) return list;
  for (const node::MigrationProgress& one : migrations->Pending()) {
    list.Add(
        {{"keyspace", one.keyspace}, {"migration", one.migration}, {"converted", one.converted}});
  }
  return list;
}

json::Object ClockJson(runtime::World& world) {
  const WallInterval wall = world.WallNow();
  const WallInterval date = world.DateNow();
  const std::int64_t bound_ns = (wall.latest_ns - wall.earliest_ns) / 2;
  return {{"synchronized", wall.synchronized},
          {"bound_ns", bound_ns},
          {"bound_ms", json::Value::Fixed(static_cast<double>(bound_ns) / 1e6, 3)},
          {"ahead_of_date_ms", (wall.earliest_ns - date.earliest_ns) / 1'000'000}};
}

/// How busy each reactor was since an earlier request.
json::Array ReactorsJson(Call& call) {
  const runtime::TurnStats& turns = runtime::Turns();
  std::vector<node::LaneLoad> loads{
      {.lane = 0, .busy = turns.wall.sum(), .longest = turns.longest, .at = call.Now()}};
  if (call.parts.lanes != nullptr) loads = call.parts.lanes->loads();
  json::Array list;
  for (const node::LaneLoad& load : loads) {
    const node::LaneLoad at_start{.at = call.state.started};
    node::LaneLoad& before = call.state.loads.try_emplace(load.lane, at_start).first->second;
    const double passed = static_cast<double>(std::max((load.at - before.at).count(), 1l));
    const double busy = static_cast<double>((load.busy - before.busy).count()) / passed;
    const double longest_ms = static_cast<double>(load.longest.count()) / 1e6;
    list.Add({{"lane", load.lane},
              {"busy", json::Value::Fixed(std::min(busy, 1.0), 2)},
              {"longest_turn_ms", json::Value::Fixed(longest_ms, 1)}});
    if (load.at - before.at >= kLoadTime) before = load;
  }
  return list;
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
      const bool copy =
          keyspace::HasSites(keyspace.promise) &&
          (parts.directory->cells()->Holds(shard.id) || parts.directory->IsBeside(shard.id));
      if (wanted && !copy && !parts.directory->IsOpen(keyspace, shard)) {
        return Fail(ErrorCode::kNotReplica, fmt::format("A shard of {} is not open yet.", name));
      }
    }
  }
  return Ok();
}

AsyncResponse GetStatus(Call* call) {
  if (call->parts.lanes != nullptr) co_await call->parts.lanes->Refresh();
  const json::Array sites = co_await SitesJson(call);
  const json::Object survey = co_await SurveyJson(call);
  node::Node& node = call->node;
  const AdminParts& parts = call->parts;
  node::KvStatus status = *node.main_client().status();
  node::KvDetails details = *node.main_client().details();
  if (!node.serves_main()) {
    const node::Control::Leader leader = node.control().leader();
    status.leader = leader.node;
    status.term = leader.term;
    details.group = {.role = "map follower"};
  }
  const node::GroupView& group = details.group;
  const node::NodeConfig& config = node.config();
  json::Array peers;
  const placement::ClusterMapPtr map =
      parts.control == nullptr ? std::make_shared<placement::ClusterMap>() : parts.control->map();
  const bool brief = map->large && call->Query("brief") == "1";
  for (const node::PeerStatus& peer : node.transport().peers()) {
    const Duration distance = node::DemoDelayTo(config, *map, peer.id);
    if (!brief || !IsUnremarkable(peer, distance)) peers.Add(PeerJson(peer, group, distance));
  }
  std::vector<node::NodeHealth> health;
  if (parts.detector != nullptr)
    health = brief ? parts.detector->Unhealthy() : parts.detector->view();
  json::Object out{{"node", config.name},
                   {"id", status.self.value},
                   {"version", call->state.version},
                   {"cluster", config.cluster},
                   {"cluster_id", fmt::format("{:016x}", node.cluster_id())},
                   {"role", group.role},
                   {"leader", status.leader.value},
                   {"term", status.term.value},
                   {"commit", status.commit.value},
                   {"applied", status.applied.value},
                   {"revision", status.revision},
                   {"ready", node.ready() && CheckKeyspaces(node, parts).has_value()},
                   {"demo", config.demo},
                   {"clock", ClockJson(node.world())}};
  out.Merge(ListenersJson(node::SelfInfo(config).addresses, json::Value()));
  out.Add({{"failure_domain", config.failure_domain},
           {"rack", map->nodes.contains(config.id) ? RackOf(map->nodes.at(config.id)) : ""},
           {"map_version", map->version},
           {"active_version", map->active_version},
           {"peers", peers},
           {"health", HealthJson(*map, health, call->Now())},
           {"keyspaces", SummariesJson(*map, group)},
           {"groups", GroupsJson(node, parts, *map)},
           {"sites", sites},
           {"lanes", ReactorsJson(*call)},
           {"conditions", ConditionsJson(node.world())},
           {"migrations", MigrationsJson(parts.migrations)},
           {"state_bytes", details.bytes}});
  if (brief) out.Add("omitted_below", map->next_node);
  out.Merge(survey);
  if (parts.encryption != nullptr) out.Merge(EncryptionStatus(*call));
  if (call->Query("detail") == "1") out.Merge(StatusDetail(*call));
  co_return JsonReply(out);
}

}  // namespace coterie::door::admin
