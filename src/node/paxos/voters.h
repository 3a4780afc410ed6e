#pragma once

#include <functional>
#include <string_view>

#include "node/paxos/acceptors.h"

// Registers of wide-column keyspaces that only one data center votes on (LOCAL_SERIAL).
namespace coterie::node::registers {

/// The acceptors of one data center. There are no voters if it has no replica.
paxos::Replicas ReplicasIn(const placement::ClusterMap& map, const placement::Shard& shard,
                           std::string_view data_center);
/// The acceptors of a register of any keyspace. There are no voters if the shard is gone.
paxos::Replicas ReplicasOfRegister(const placement::ClusterMap& map, ShardId shard,
                                   std::string_view key);

bool HasLocalRegisters(const placement::ClusterMap& map, ShardId shard);
/// Whether the nodes that `responded` include a majority of every data center with its own
/// registers.
bool HasLocalMajorities(const placement::ClusterMap& map, ShardId shard,
                        const std::function<bool(NodeId)>& responded);

}  // namespace coterie::node::registers
