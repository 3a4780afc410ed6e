#pragma once

#include <optional>
#include <string>
#include <vector>

#include "node/control/apply.h"

// The control state machine's part in placement: it refuses every change that would store confined
// data elsewhere, whatever the planner proposes.
namespace coterie::node {

/// Gives the shards of [begin, end) of a range keyspace their own placement; `end` "": up to the
/// last key; nullopt: the keyspace's again. Shards must begin at both keys. Existing replicas then
/// move, until placement::IsSpanWithinConfinement.
control::Command PlaceSpanCommand(std::string keyspace, std::string begin, std::string end,
                                  const std::optional<keyspace::Placement>& placement);
/// Errors: kNoKeyspace, kUnimplemented, kInvalidArgument, kPromiseContradiction, kTooFewNodes;
/// kStaleEpoch: no shard begins at one of the keys, or a split or merge there is not finished.
ControlOutcome Apply(ControlData& data, const control::PlaceSpan& command);

/// Errors: kNoKeyspace, and those of placement::CheckAssignment.
ControlOutcome Apply(ControlData& data, const control::AssignReplicas& command);

/// The command for placement::NextNonVoters; nullopt: there is nothing to change.
std::optional<control::Command> NonVotersCommand(const placement::ClusterMap& map);
/// Skips the changes that are out of date. Error kStaleEpoch: all of them are.
ControlOutcome Apply(ControlData& data, const control::SetNonVoters& command);

/// For a new keyspace. Errors: kUnimplemented, kTooFewNodes.
Status CheckNewPlacement(const placement::ClusterMap& map, const keyspace::Promise& promise);
/// For a keyspace that is to have the settings `to`. Errors: kTooFewNodes, kPromiseContradiction.
Status CheckAlteredPlacement(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                             const keyspace::Promise& to);
/// Whether the shard's placement allows each of `replicas` that is new. Error kStaleEpoch: the
/// placement has changed since they were planned.
Status CheckJoining(const placement::ClusterMap& map, const placement::Shard& shard,
                    const std::vector<placement::ShardReplica>& replicas);
/// Whether every placement still has enough nodes without this one. Error kTooFewNodes.
Status CheckPlacementsWithout(const placement::ClusterMap& map, const placement::NodeInfo& node);
/// Whether a node may describe itself as `next`. Error kPromiseContradiction: it would take
/// confined data to another data center.
Status CheckRelabeling(const placement::ClusterMap& map, const placement::NodeInfo& next);
/// Whether `left` may take in the keys of `right`. Errors: kPromiseContradiction, kStaleEpoch.
Status CheckMerge(const placement::ClusterMap& map, const placement::Keyspace& keyspace,
                  const placement::Shard& left, const placement::Shard& right);

}  // namespace coterie::node
