#include "node/control/apply_placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <utility>

#include "base/contains.h"
#include "node/control/apply_ranges.h"
#include "node/control/default_replicas.h"
#include "placement/assignment.h"
#include "placement/confinement.h"
#include "placement/data_centers.h"
#include "placement/non_voters.h"

namespace coterie::node {
namespace {

Status CheckPlacementVersion(const placement::ClusterMap& map) {
  if (map.active_version >= 11) return Ok();
  return Fail(ErrorCode::kUnimplemented, "Upgrade all nodes before you set a placement.");
}

/// The distinct placements that the keyspace's shards have of their own.
std::vector<const keyspace::Placement*> SpanPlacementsOf(const placement::Keyspace& keyspace) {
  std::vector<const keyspace::Placement*> found;
  for (const placement::Shard& shard : keyspace.shards) {
    if (!shard.placement) continue;
    const auto same = [&](const keyspace::Placement* other) { return *other == *shard.placement; };
    if (std::ranges::none_of(found, same)) found.push_back(&*shard.placement);
  }
  return found;
}

/// The position of the shard that begins at `key`, if no split or merge is under way there.
Result<std::size_t> SettledBoundary(const ControlData& data, const placement::ShardList& shards,
                                    const std::string& key) {
  const auto shard = std::prev(shards.UpperBound(key));
  const auto border = data.borders.find(shard->id);
  const bool busy = border != data.borders.end() && border->second.work != Border::Work::kNone;
  if (shard->begin == key && !busy) return shard.position();
  return Fail(ErrorCode::kStaleEpoch, "The span does not begin and end at shard boundaries yet.");
}

Result<bool> PlaceSpan(ControlData& data, const control::PlaceSpan& command) {
  COT_TRY(CheckPlacementVersion(data.map));
  const auto found = data.map.keyspaces.find(command.keyspace());
  if (found == data.map.keyspaces.end()) return Fail(ErrorCode::kNoKeyspace, command.keyspace());
  placement::Keyspace& keyspace = found->second;
  if (keyspace.promise.partition != keyspace::Partition::kRange) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("Keyspace '{}' is not partitioned by range.", command.keyspace()));
  }
  if (!command.end().empty() && command.end() <= command.begin())
    return Fail(ErrorCode::kInvalidArgument, "The span is empty.");
  keyspace::SharedPlacement wanted;
  if (command.has_placement()) {
    COT_ASSIGN(keyspace::Placement own,
               placement::SpanPlacement(data.map, keyspace, FromProto(command.placement())));
    wanted = keyspace::SharedPlacement(std::move(own));
  }
  const placement::ShardList& shards = keyspace.shards;
  COT_ASSIGN(const std::size_t first, SettledBoundary(data, shards, command.begin()));
  std::size_t end = shards.size();
  if (!command.end().empty()) {
    COT_ASSIGN(end, SettledBoundary(data, shards, command.end()));
  }
  bool changed = false;
  for (std::size_t i = first; i < end; ++i) {
    if (shards[i].placement == wanted) continue;
    keyspace.shards[i].placement = wanted;
    changed = true;
  }
  return changed;
}

}  // namespace

control::Command PlaceSpanCommand(std::string keyspace, std::string begin, std::string end,
                                  const std::optional<keyspace::Placement>& placement) {
  control::Command command;
  control::PlaceSpan& span = *command.mutable_place_span();
  span.set_keyspace(std::move(keyspace));
  span.set_begin(std::move(begin));
  span.set_end(std::move(end));
  if (placement) ToProto(*placement, span.mutable_placement());
  return command;
}

ControlOutcome Apply(ControlData& data, const control::PlaceSpan& command) {
  Result<bool> changed = PlaceSpan(data, command);
  if (!changed) return {.status = std::unexpected(std::move(changed.error()))};
  return {.status = Ok(), .node = {}, .changed = *changed};
}

ControlOutcome Apply(ControlData& data, const control::AssignReplicas& command) {
  const ShardId shard(command.shard());
  const placement::Keyspace* const keyspace = std::as_const(data.map).KeyspaceOf(shard);
  if (keyspace == nullptr) return {.status = Fail(ErrorCode::kNoKeyspace)};
  std::vector<NodeId> nodes(command.nodes().begin(), command.nodes().end());
  if (!nodes.empty()) {
    if (Status valid = placement::CheckAssignment(data.map, *keyspace, nodes); !valid)
      return {.status = std::move(valid)};
  }
  data.map.EditShard(shard)->assigned = std::move(nodes);
  return {.status = Ok(), .node = {}, .changed = true};
}

std::optional<control::Command> NonVotersCommand(const placement::ClusterMap& map) {
  if (map.active_version < 11) return std::nullopt;
  const std::vector<placement::NonVoterChange> changes = placement::NextNonVoters(map);
  if (changes.empty()) return std::nullopt;
  control::Command command;
  for (const placement::NonVoterChange& change : changes) {
    control::SetNonVoters::Change& out = *command.mutable_set_non_voters()->add_changes();
    out.set_shard(change.shard.value);
    out.set_from_epoch(change.from.value);
    for (const NodeId node : change.non_voters) out.add_nodes(node.value);
  }
  return command;
}

ControlOutcome Apply(ControlData& data, const control::SetNonVoters& command) {
  bool changed = false;
  for (const control::SetNonVoters::Change& wanted : command.changes()) {
    placement::NonVoterChange change{ShardId(wanted.shard()), Epoch(wanted.from_epoch()), {}};
    for (const std::uint64_t node : wanted.nodes()) change.non_voters.emplace_back(node);
    if (!IsAtWork(data, change.shard) && placement::ApplyNonVoters(data.map, change))
      changed = true;
  }
  if (!changed) return {.status = Fail(ErrorCode::kStaleEpoch, "the shards have changed")};
  return {.status = Ok(), .node = {}, .changed = true};
}

Status CheckNewPlacement(const placement::ClusterMap& map, const keyspace::Promise& promise) {
  if (keyspace::IsDefault(promise.placement)) return Ok();
  COT_TRY(CheckPlacementVersion(map));
  return placement::CheckCapacity(map, promise.placement, promise.replicas);
}

Status CheckAlteredPlacement(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                             const keyspace::Promise& to) {
  const bool grows = to.replicas > keyspace.promise.replicas;
  if (!grows && to.placement == keyspace.promise.placement) return Ok();
  COT_TRY(placement::CheckCapacity(map, to.placement, to.replicas));
  for (const keyspace::Placement* const own : SpanPlacementsOf(keyspace)) {
    if (grows) COT_TRY(placement::CheckCapacity(map, *own, to.replicas));
    if (placement::IsAtLeastAsConfined(*own, to.placement)) continue;
    return Fail(
        ErrorCode::kPromiseContradiction,
        fmt::format("confine-to {} conflicts with a table of keyspace '{}' that has its "
                    "own placement ({}). Change that first.",
                    keyspace::ConfinedToText(to.placement), to.name, keyspace::ToText(*own)));
  }
  return Ok();
}

Status CheckJoining(const placement::ClusterMap& map, const placement::Shard& shard,
                    const std::vector<placement::ShardReplica>& replicas) {
  const keyspace::Placement& wanted = map.KeyspaceOf(shard.id)->PlacementOf(shard);
  for (const placement::ShardReplica& replica : replicas) {
    if (RangeContains(shard.replicas, replica.node, &placement::ShardReplica::node) ||
        placement::MayHoldReplica(map, wanted, replica.node)) {
      continue;
    }
    return Fail(ErrorCode::kStaleEpoch,
                fmt::format("the placement of shard {} allows no replica on node '{}'",
                            shard.id.value, map.NameOf(replica.node)));
  }
  return Ok();
}

Status CheckPlacementsWithout(const placement::ClusterMap& map, const placement::NodeInfo& node) {
  if (node.draining) return Ok();
  for (const auto& [name, keyspace] : map.keyspaces) {
    std::vector<const keyspace::Placement*> placements = SpanPlacementsOf(keyspace);
    placements.push_back(&keyspace.promise.placement);
    const std::uint32_t needed = LeastReplicasOf(keyspace.promise);
    for (const keyspace::Placement* const one : placements) {
      const bool restricts = !one->confined_to.empty() || !one->non_voters.empty();
      if (!restricts || !keyspace::MayVote(*one, placement::DataCenterOf(node)) ||
          placement::CountAllowedNodes(map, *one) > needed) {
        continue;
      }
      return Fail(ErrorCode::kTooFewNodes,
                  fmt::format("Keyspace '{}' needs {} nodes for its placement ({}). Add a node "
                              "there first, or change the placement.",
                              name, needed, keyspace::ToText(*one)));
    }
  }
  return Ok();
}

Status CheckRelabeling(const placement::ClusterMap& map, const placement::NodeInfo& next) {
  const std::string_view from = placement::DataCenterOf(map, next.id);
  if (from == placement::DataCenterOf(next) || !placement::HoldsConfinedData(map, next.id))
    return Ok();
  return Fail(ErrorCode::kPromiseContradiction,
              fmt::format("Node '{}' holds confined data, so it stays in data center '{}'. Drain "
                          "it first.",
                          next.name, from));
}

Status CheckMerge(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                  const placement::Shard& left, const placement::Shard& right) {
  if (left.placement != right.placement) {
    return Fail(ErrorCode::kPromiseContradiction,
                "The shards have different placements, so they cannot be merged.");
  }
  if (placement::IsWithinConfinement(map, keyspace.PlacementOf(left), left)) return Ok();
  return Fail(ErrorCode::kStaleEpoch, "The shard is being moved into its data centers.");
}

}  // namespace coterie::node
