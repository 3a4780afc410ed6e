// What each command of the control keyspace does to the cluster map. A log may begin at any format
// version, so an entry keeps the meaning that it had under the version that was active then.

#include "node/control/apply.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/revoke.h"
#include "keyspace/events.h"
#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/streams.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"
#include "node/control/apply_alter.h"
#include "node/control/apply_placement.h"
#include "node/control/apply_policy.h"
#include "node/control/apply_ranges.h"
#include "node/control/apply_schema.h"
#include "node/control/apply_split.h"
#include "node/control/default_replicas.h"
#include "node/control/expected.h"
#include "node/control/founding.h"
#include "node/control/shard_limit.h"
#include "node/control/users_codec.h"
#include "node/control/voters.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/dead_nodes.h"
#include "placement/plan.h"

namespace coterie::node {
namespace {

using placement::ClusterMap;
using placement::Keyspace;
using placement::NodeInfo;
using placement::Shard;
using placement::ShardReplica;

/// An actor's node number has 16 bits.
constexpr std::uint64_t kNodeIdMax = 65535;

ControlOutcome Refused(ErrorCode code, std::string message) {
  return {.status = Fail(code, std::move(message)), .node = {}, .changed = false};
}
ControlOutcome Unchanged() { return {}; }
ControlOutcome Changed() { return {.status = Ok(), .node = {}, .changed = true}; }

std::size_t StayingNodes(const ClusterMap& map) {
  return static_cast<std::size_t>(std::count_if(map.nodes.begin(), map.nodes.end(),
                                                [](const auto& n) { return !n.second.draining; }));
}

/// Gives the promise a Redis database of its own: the one it asks for, or, if it did not choose,
/// the lowest that is free.
Status ChooseDatabase(const ClusterMap& map, keyspace::Promise& promise) {
  if (promise.redis_database == keyspace::kNoRedisDatabase && map.active_version < 10) {
    return Fail(ErrorCode::kUnimplemented,
                "A keyspace without a Redis database needs cluster version 10.");
  }
  const Keyspace* const other = map.FindDatabase(promise.redis_database);
  if (other == nullptr) return Ok();
  if (promise.redis_database != 0) {
    return Fail(ErrorCode::kPromiseContradiction,
                fmt::format("redis database {} conflicts with keyspace '{}', which has it.",
                            promise.redis_database, other->promise.name));
  }
  while (map.FindDatabase(promise.redis_database) != nullptr) ++promise.redis_database;
  return Ok();
}

ControlOutcome CreateKeyspace(ControlData& data, keyspace::Promise wanted) {
  ClusterMap& map = data.map;
  if (map.version == 0) return Refused(ErrorCode::kTooFewNodes, "the cluster has no map yet");
  auto promise = keyspace::Complete(std::move(wanted));
  if (!promise) return {.status = std::unexpected(std::move(promise.error()))};
  if (map.Find(promise->name) != nullptr || promise->name == "control") {
    return Refused(ErrorCode::kKeyspaceExists, promise->name);
  }
  if (promise->shards > RangeShardsMax(map)) {
    return Refused(ErrorCode::kPromiseContradiction,
                   fmt::format("A keyspace of more than {} shards needs cluster version 11.",
                               keyspace::kShardsMax));
  }
  if (auto chosen = ChooseDatabase(map, *promise); !chosen) {
    return {.status = std::move(chosen)};
  }
  if (auto fits = CheckNewPlacement(map, *promise); !fits) return {.status = std::move(fits)};
  auto placed = placement::Place(map, *promise, ShardId(map.next_shard));
  if (!placed) return {.status = std::unexpected(std::move(placed.error()))};
  map.next_shard += placed->shards.size();
  if (keyspace::HoldsTables(*promise)) PlaceAlike(map, *placed);
  if (keyspace::TraitsOf(*promise).membership == keyspace::Membership::kLog) {
    for (const Shard& shard : placed->shards) {
      for (const ShardReplica& replica : shard.replicas) {
        data.founders[shard.id].nodes.push_back(replica.node);
      }
    }
    // The next one begins where it ends.
    for (std::size_t i = 1; i < placed->shards.size(); ++i) {
      data.founders[placed->shards[i - 1].id].end = placed->shards[i].begin;
      // Its owner has said so.
      if (!placed->shards[i].begin.empty())
        data.borders[placed->shards[i].id].kept_until_ms = ~0ull;
    }
  }
  map.keyspaces.emplace(promise->name, std::move(*placed));
  return Changed();
}

ControlOutcome Apply(ControlData& data, const control::Bootstrap& command) {
  ClusterMap& map = data.map;
  if (map.version != 0 || command.nodes().empty()) return Unchanged();
  for (const control::Node& node : command.nodes()) {
    NodeInfo info = FromProto(node);
    if (info.id == NodeId() || info.id.value > kNodeIdMax) continue;
    map.next_node = std::max(map.next_node, info.id.value + 1);
    const NodeId id = info.id;
    map.nodes.emplace(id, std::move(info));
  }
  map.version = 1;
  keyspace::Promise promise;
  promise.name = kMainKeyspace;
  promise.replicas = 0;
  promise.shards = 1;
  promise.redis_database = kLegacyMainDatabase;
  if (const auto entry = std::ranges::find_if(command.keyspaces(), IsMainEntry);
      entry != command.keyspaces().end()) {
    promise.redis_database = entry->redis_database();
    map.active_version = 10;
  }
  if (std::ranges::any_of(command.keyspaces(), DeclaresRedisModel)) map.active_version = 11;
  map.active_version = std::max(map.active_version, command.version());
  map.keyspaces.emplace(promise.name, Keyspace{promise, {Shard{kMainShard, Epoch(0), {}}}});
  PlaceVoters(map);
  // One that does not fit this cluster is left out; its owner can declare another.
  for (const control::Promise& wanted : command.keyspaces()) {
    if (!IsMainEntry(wanted)) (void)CreateKeyspace(data, FromProto(wanted));
  }
  return Changed();
}

ControlOutcome DropKeepingGrants(ControlData& data, const std::string& name) {
  const auto found = data.map.keyspaces.find(name);
  if (found == data.map.keyspaces.end()) return Refused(ErrorCode::kNoKeyspace, name);
  if (name == kMainKeyspace) {
    return Refused(ErrorCode::kPromiseContradiction,
                   "'main' cannot be dropped: etcd clients use it.");
  }
  const bool lists =
      name == keyspace::kStreamKeyspace && keyspace::HoldsStreams(found->second.promise);
  for (const auto& [other, keyspace] : data.map.keyspaces) {
    if (!lists || other == name || !keyspace::HoldsStreams(keyspace.promise)) continue;
    return Refused(
        ErrorCode::kPromiseContradiction,
        fmt::format("'{}' cannot be dropped before keyspace '{}', whose streams are listed "
                    "in it.",
                    name, other));
  }
  ForgetShards(data, found->second);
  ForgetSettings(data, name);
  data.map.keyspaces.erase(found);
  return Changed();
}

/// Grants go by name, so a later keyspace of that name would inherit them.
ControlOutcome DropKeyspace(ControlData& data, const std::string& name) {
  ControlOutcome outcome = DropKeepingGrants(data, name);
  if (!outcome.changed || data.map.active_version < 10) return outcome;
  access::Users next = *data.users;
  if (access::RemoveGrantsOn(next, name) > 0) {
    ++next.revision;
    data.users = std::make_shared<const access::Users>(std::move(next));
  }
  return outcome;
}

ControlOutcome ApplySettingOrDrop(ControlData& data, const control::Setting& command) {
  const bool drops = command.name() == kDropKeepingGrantsSetting && data.map.active_version >= 10;
  return drops ? DropKeepingGrants(data, command.keyspace()) : Apply(data, command);
}

/// What a node says of itself. One that was removed must not become a new node by it.
ControlOutcome Announce(ClusterMap& map, NodeInfo info) {
  const auto self = map.nodes.find(info.id);
  if (self == map.nodes.end()) {
    return Refused(ErrorCode::kNoNode, fmt::format("node {}", info.id.value));
  }
  for (const auto& [id, other] : map.nodes) {
    if (id == info.id || other.peer != info.peer) continue;
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("{} is node '{}''s address", info.peer, other.name));
  }
  info.name = self->second.name;
  info.draining = self->second.draining;
  // A node that replays the log may announce itself from a map that has no keys yet.
  if (info.public_key.empty()) info.public_key = self->second.public_key;
  if (self->second == info) return Unchanged();
  if (auto may = CheckRelabeling(map, info); !may) return {.status = std::move(may)};
  NodeInfo& stored = map.nodes.at(info.id);
  stored = std::move(info);
  if (SpreadsVoters(map)) PlaceVoters(map);  // its labels may be new, or it was dead
  return Changed();
}

ControlOutcome RaiseVersion(ClusterMap& map, const control::Command& command) {
  const std::uint32_t version = command.raise_version();
  if (map.version == 0 || version <= map.active_version) return Unchanged();
  CloseEarlierKeyspacesToRedisPatterns(map, version);
  map.active_version = version;
  MarkDefaults(map, command);
  PlaceVoters(map);
  return Changed();
}

ControlOutcome Apply(ControlData& data, const control::AddNode& command) {
  ClusterMap& map = data.map;
  NodeInfo info = FromProto(command.node());
  info.dead = false;
  if (map.active_version >= 2 && info.id != NodeId()) return Announce(map, std::move(info));
  if (map.version == 0) return Refused(ErrorCode::kTooFewNodes, "the cluster has no map yet");
  if (info.name.empty() || info.peer.empty()) {
    return Refused(ErrorCode::kInvalidArgument, "a node needs a name and a peer address");
  }
  for (const auto& [id, known] : map.nodes) {
    if (known.name == info.name) {
      const auto token = data.tokens.find(id);
      const bool same = command.token() == 0
                            ? known.peer == info.peer
                            : token != data.tokens.end() && token->second == command.token();
      // Former members know the tokens, so a repeated join changes nothing of a node with a key.
      const bool has_key = command.token() != 0 && !known.public_key.empty();
      if (!same || (has_key && known.public_key != info.public_key)) {
        return Refused(ErrorCode::kInvalidArgument,
                       fmt::format("the cluster has another node named '{}'", info.name));
      }
      if (has_key) return {.status = Ok(), .node = id, .changed = false};
      if (info.public_key.empty()) info.public_key = known.public_key;
      info.id = id;
      info.draining = known.draining;
      if (auto may = CheckRelabeling(map, info); !may) return {.status = std::move(may)};
      const ControlOutcome outcome{.status = Ok(), .node = id, .changed = known != info};
      if (outcome.changed) map.nodes.at(outcome.node) = std::move(info);
      return outcome;
    }
    if (known.peer == info.peer) {
      return Refused(ErrorCode::kInvalidArgument,
                     fmt::format("{} is node '{}''s address", info.peer, known.name));
    }
  }
  if (map.nodes.size() >= NodesMax(map) || map.next_node > kNodeIdMax) {
    return Refused(ErrorCode::kInvalidArgument,
                   fmt::format("a cluster has at most {} nodes", NodesMax(map)));
  }
  if (!TakeExpected(data, info.peer)) {
    if (Status may = TakeJoinToken(data, command); !may) return {.status = std::move(may)};
  }
  const NodeId id(map.next_node++);
  info.id = id;
  info.draining = false;
  map.nodes.emplace(id, std::move(info));
  if (command.token() != 0) data.tokens[id] = command.token();
  if (HasOutgrownSmall(map)) map.large = true;
  PlaceVoters(map);
  return {.status = Ok(), .node = id, .changed = true};
}

/// Whether every keyspace still finds its replicas without `node`.
Status CanSpare(const ClusterMap& map, const NodeInfo& node) {
  const std::size_t left = StayingNodes(map) - (node.draining ? 0 : 1);
  if (left == 0) return Fail(ErrorCode::kTooFewNodes, "no node would be left");
  for (const auto& [name, keyspace] : map.keyspaces) {
    const auto local = keyspace.promise.data_centers.find(placement::DataCenterOf(node));
    if (local != keyspace.promise.data_centers.end() && !node.draining &&
        placement::CountOpenNodes(map, local->first) <= local->second) {
      return Fail(ErrorCode::kTooFewNodes,
                  fmt::format("keyspace '{}' needs {} nodes in data center '{}'", name,
                              local->second, local->first));
    }
    const bool fits =
        keyspace::HasSites(keyspace.promise) || LeastReplicasOf(keyspace.promise) <= left;
    if (name == kMainKeyspace || fits) continue;
    return Fail(ErrorCode::kTooFewNodes,
                fmt::format("{} would be left, keyspace '{}' needs {} replicas", left, name,
                            LeastReplicasOf(keyspace.promise)));
  }
  return CheckPlacementsWithout(map, node);
}

/// Whether all that the node holds can move elsewhere.
Status CanLeave(const ClusterMap& map, NodeId id) {
  for (const auto& [name, keyspace] : map.keyspaces) {
    if (map.active_version >= 7 || !keyspace::IsByzantine(keyspace.promise)) continue;
    for (const Shard& shard : keyspace.shards) {
      if (std::ranges::find(shard.replicas, id, &ShardReplica::node) == shard.replicas.end()) {
        continue;
      }
      return Fail(ErrorCode::kPromiseContradiction,
                  fmt::format("Keyspace '{}' prevents draining the node: replicas of a pbft "
                              "keyspace move once all nodes run this version.",
                              name));
    }
  }
  return Ok();
}

ControlOutcome DrainNode(ControlData& data, NodeId id) {
  const auto found = data.map.nodes.find(id);
  if (found == data.map.nodes.end()) {
    return Refused(ErrorCode::kNoNode, fmt::format("node {}", id.value));
  }
  if (found->second.draining) return Unchanged();
  if (auto can = CanSpare(data.map, found->second); !can) return {.status = std::move(can)};
  if (auto can = CanLeave(data.map, id); !can) return {.status = std::move(can)};
  data.map.nodes.at(id).draining = true;
  PlaceVoters(data.map);
  return Changed();
}

ControlOutcome UndrainNode(ControlData& data, NodeId id) {
  const auto found = data.map.nodes.find(id);
  if (found == data.map.nodes.end()) {
    return Refused(ErrorCode::kNoNode, fmt::format("node {}", id.value));
  }
  if (!found->second.draining) return Unchanged();
  data.map.nodes.at(id).draining = false;
  PlaceVoters(data.map);
  return Changed();
}

ControlOutcome MarkNodeDead(ClusterMap& map, NodeId id) {
  const auto found = map.nodes.find(id);
  if (found == map.nodes.end() || found->second.dead) return Unchanged();
  map.nodes.at(id).dead = true;
  PlaceVoters(map);
  return Changed();
}

ControlOutcome RemoveNode(ControlData& data, NodeId id) {
  const auto found = data.map.nodes.find(id);
  if (found == data.map.nodes.end()) {
    return Refused(ErrorCode::kNoNode, fmt::format("node {}", id.value));
  }
  if (auto can = CanSpare(data.map, found->second); !can) return {.status = std::move(can)};
  data.map.nodes.erase(found);
  data.tokens.erase(id);
  placement::ForgetReplaced(data.map, id);
  PlaceVoters(data.map);
  return Changed();
}

ControlOutcome ForgetNode(ControlData& data, NodeId id) {
  const auto found = data.map.nodes.find(id);
  if (found == data.map.nodes.end() || !found->second.draining) return Unchanged();
  for (const auto& [name, keyspace] : data.map.keyspaces) {
    for (const Shard& shard : keyspace.shards) {
      if (placement::HasCopy(shard, id))
        return Refused(ErrorCode::kInvalidArgument, "it holds replicas");
    }
  }
  data.map.nodes.erase(found);
  data.tokens.erase(id);
  return Changed();
}

void RefoundLeadership(ClusterMap& map, ShardId id, const std::vector<NodeId>& replicas) {
  primary::Leadership& leadership = map.EditShard(id)->leadership;
  if (leadership.epoch != Term()) primary::Refound(leadership, replicas);
}

ControlOutcome Apply(ControlData& data, const control::SetReplicas& command) {
  placement::ShardChange change{ShardId(command.shard()), Epoch(command.from_epoch()), {}};
  const Shard* const shard = data.map.FindShard(change.shard);
  if (shard == nullptr || shard->id == kMainShard) {
    return Refused(ErrorCode::kInvalidArgument, "no such shard can be moved");
  }
  for (const control::Replica& wanted : command.replicas()) {
    const auto replica = FromProto(wanted);
    // A removed machine keeps its place until nothing rests on its vote.
    const bool known =
        replica && (data.map.nodes.contains(replica->node) ||
                    std::any_of(shard->replicas.begin(), shard->replicas.end(),
                                [&](const ShardReplica& r) { return r.node == replica->node; }));
    const bool sound =
        known && std::none_of(change.replicas.begin(), change.replicas.end(),
                              [&](const ShardReplica& r) { return r.node == replica->node; });
    if (!sound) return Refused(ErrorCode::kInvalidArgument, "a replica that cannot be");
    change.replicas.push_back(*replica);
  }
  if (change.replicas.empty()) return Refused(ErrorCode::kInvalidArgument, "no replicas");
  if (auto may = CheckJoining(data.map, *shard, change.replicas); !may)
    return {.status = std::move(may)};
  const bool lost =
      std::any_of(shard->replicas.begin(), shard->replicas.end(),
                  [&](const ShardReplica& r) { return !data.map.nodes.contains(r.node); });
  if (!lost && IsAtWork(data, shard->id)) {
    return Refused(ErrorCode::kStaleEpoch, "the shard is being split or merged");
  }
  const bool anew =
      std::none_of(shard->replicas.begin(), shard->replicas.end(),
                   [&](const ShardReplica& r) { return data.map.nodes.contains(r.node); });
  if (!placement::ApplyChange(data.map, change)) {
    return Refused(ErrorCode::kStaleEpoch, "the shard was changed meanwhile");
  }
  for (const ShardReplica& replica : change.replicas)  // a non-voter may be promoted
    std::erase(data.map.EditShard(change.shard)->non_voters, replica.node);
  // If every replica is lost, the group begins again.
  if (Founders* const founders = anew ? data.founders.Edit(change.shard) : nullptr) {
    const bool told = data.map.active_version >= 6;
    *founders = {.nodes = {}, .birth = told ? data.map.FindShard(change.shard)->epoch : Epoch()};
    for (const ShardReplica& replica : change.replicas) founders->nodes.push_back(replica.node);
    RefoundLeadership(data.map, change.shard, founders->nodes);
    BeginAnew(data, change.shard);
  }
  return Changed();
}

ControlOutcome Apply(ControlData& data, const control::ReportReplica& command) {
  const bool noted = placement::ApplyReport(data.map, ShardId(command.shard()),
                                            Epoch(command.epoch()), NodeId(command.node()));
  return noted ? Changed() : Unchanged();
}

ControlOutcome Apply(ControlData& data, const control::ChangeLeadership& command) {
  auto change = FromProto(command);
  const Shard* const known = data.map.FindShard(ShardId(command.shard()));
  if (!change || known == nullptr || known->leadership.epoch == Term()) {
    return Refused(ErrorCode::kInvalidArgument, "no such shard is led by appointment");
  }
  const std::vector<NodeId> gone = data.map.GoneOf(*known);
  Keyspace& keyspace =
      data.map.keyspaces.find(data.map.KeyspaceOf(known->id)->promise.name)->second;
  Shard& shard = *keyspace.shards.Edit(known->id);
  if (auto* const appoint = std::get_if<primary::Appoint>(&*change)) {
    appoint->merges_oldest = data.map.active_version < 8;
  }
  if (!primary::Apply(shard.leadership, keyspace.promise, gone, *change)) {
    return Refused(ErrorCode::kStaleEpoch, "who leads the shard was changed meanwhile");
  }
  return Changed();
}

ControlOutcome Apply(ControlData& data, const control::ChangeUsers& command) {
  if (data.map.version == 0) return Refused(ErrorCode::kTooFewNodes, "the cluster has no map yet");
  if (data.users->revision != command.from_revision()) {
    return Refused(ErrorCode::kStaleEpoch, "users were changed meanwhile");
  }
  data.users = std::make_shared<const access::Users>(UsersAfter(*data.users, command));
  return Changed();
}

ControlOutcome Dispatch(ControlData& data, const control::Command& command) {
  switch (command.operation_case()) {
    case control::Command::kBootstrap:
      return Apply(data, command.bootstrap());
    case control::Command::kCreateKeyspace:
      return CreateKeyspace(data, FromProto(command.create_keyspace()));
    case control::Command::kDropKeyspace:
      return DropKeyspace(data, command.drop_keyspace());
    case control::Command::kAddNode:
      return Apply(data, command.add_node());
    case control::Command::kDrainNode:
      return DrainNode(data, NodeId(command.drain_node()));
    case control::Command::kRemoveNode:
      return RemoveNode(data, NodeId(command.remove_node()));
    case control::Command::kSetReplicas:
      return Apply(data, command.set_replicas());
    case control::Command::kReportReplica:
      return Apply(data, command.report_replica());
    case control::Command::kForgetNode:
      return ForgetNode(data, NodeId(command.forget_node()));
    case control::Command::kRaiseVersion:
      return RaiseVersion(data.map, command);
    case control::Command::kChangeLeadership:
      return Apply(data, command.change_leadership());
    case control::Command::kChangeUsers:
      return Apply(data, command.change_users());
    case control::Command::kChangeBorder:
      return Apply(data, command.change_border());
    case control::Command::kEndBorderWork:
      return EndBorderWork(data, command.end_border_work());
    case control::Command::kLimitRanges:
      return Apply(data, command.limit_ranges());
    case control::Command::kUndrainNode:
      return UndrainNode(data, NodeId(command.undrain_node()));
    case control::Command::kMarkNodeDead:
      return MarkNodeDead(data.map, NodeId(command.mark_node_dead()));
    case control::Command::kChangeSetting:
      return ApplySettingOrDrop(data, command.change_setting());
    case control::Command::kAddJoinToken:
      return Apply(data, command.add_join_token());
    case control::Command::kRevoke:
      return Apply(data, command.revoke());
    case control::Command::kChangeSplit:
      return Apply(data, command.change_split());
    case control::Command::kChangeSchema:
      return Apply(data, command.change_schema());
    case control::Command::kBatch:
      return Refused(ErrorCode::kMalformed, "a batch inside a batch");
    case control::Command::kAssignReplicas:
      return Apply(data, command.assign_replicas());
    case control::Command::kPlaceSpan:
      return Apply(data, command.place_span());
    case control::Command::kSetNonVoters:
      return Apply(data, command.set_non_voters());
    case control::Command::kChangeBackupSchedule:
      return Apply(data, command.change_backup_schedule());
    case control::Command::OPERATION_NOT_SET:
      break;
  }
  return Refused(ErrorCode::kMalformed, "a command without an operation");
}

ControlOutcome ApplyBatch(ControlData& data, const control::Batch& batch) {
  bool changed = false;
  for (const control::Command& command : batch.commands()) {
    if (!command.has_bootstrap() && Dispatch(data, command).changed) changed = true;
  }
  return changed ? Changed() : Unchanged();
}

}  // namespace

ControlOutcome ApplyControl(ControlData& data, const control::Command& command) {
  ControlOutcome outcome =
      command.has_batch() ? ApplyBatch(data, command.batch()) : Dispatch(data, command);
  // The first map is made with its number.
  if (outcome.changed && command.operation_case() != control::Command::kBootstrap) {
    FitDefaultReplicas(data.map);
    ++data.map.version;
  }
  return outcome;
}

}  // namespace coterie::node
