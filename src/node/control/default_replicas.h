#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "node/control/apply.h"

// Keyspaces whose number of replicas no user has chosen (Promise::default_replicas).
namespace coterie::node {

/// What such a keyspace gets once the cluster has that many nodes, and never falls below again.
inline constexpr std::uint32_t kDefaultReplicas = 3;

/// Raises such a keyspace to the setting's value, and leaves any other alone. It is not stored.
inline constexpr char kRaiseReplicasSetting[] = "raise_default_replicas";

/// For a keyspace that is created now: one replica for each node that stays, up to the default.
std::uint32_t DefaultReplicasOf(const placement::ClusterMap& map);
/// Whether its protocol can gain replicas with no other choice, such as of quorums or of the
/// acknowledgement mode.
bool CanFollowCluster(const keyspace::Promise& promise);
/// The nodes that a keyspace needs; no drain or removal may leave fewer.
std::uint32_t LeastReplicasOf(const keyspace::Promise& promise);

/// Follows a change of the cluster's nodes.
void FitDefaultReplicas(placement::ClusterMap& map);
/// Applies kRaiseReplicasSetting. Errors: kNoKeyspace, kMalformed, kTooFewNodes.
ControlOutcome RaiseDefaultReplicas(placement::ClusterMap& map, const control::Setting& command);

/// Maps from before version 11 do not record who chose the replicas. This names the keyspaces that
/// still have the default, and that Coterie has created by itself or that are on a single node.
/// `configured`: NodeConfig::default_keyspaces.
std::vector<std::string> FindUnmarkedDefaults(const placement::ClusterMap& map,
                                              const std::vector<keyspace::Promise>& configured);
/// Marks those that exist.
void MarkDefaults(placement::ClusterMap& map, const control::Command& command);

}  // namespace coterie::node
