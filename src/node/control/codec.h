#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "access/users.h"
#include "coterie/control.pb.h"
#include "node/control/borders.h"
#include "node/control/policy.h"
#include "placement/cluster_map.h"

namespace coterie::node {

/// The first replicas of a raft group.
struct Founders {
  std::vector<NodeId> nodes;  ///< ascending; empty: not of such a keyspace
  /// Every replica was lost, and the group began anew with these in this epoch; 0: it never did, or
  /// before version 6.
  Epoch birth;
  /// Of a range shard: where it ended then; "": nowhere.
  std::string end{};
  bool operator==(const Founders&) const = default;
};

/// All that the control keyspace holds. A copy shares what grows with nodes and shards. A new
/// member needs its encoding in codec.cc and its difference in delta.cc.
struct ControlData {
  placement::ClusterMap map;
  Borders borders;  ///< of range shards, where there is something to say
  std::map<std::string, RangeLimits, std::less<>> range_limits;  ///< that are not the usual ones
  placement::SharedMap<ShardId, Founders, 32> founders;  ///< of raft keyspaces made after `main`
  placement::SharedMap<NodeId, std::uint64_t> tokens;    ///< of nodes that joined
  access::UsersPtr users = std::make_shared<const access::Users>();  ///< never null
  PolicyPtr policy = std::make_shared<const Policy>();               ///< never null
};

// Between values and their messages. The inverse answers nullopt for what this version cannot mean:
// an unknown phase or kind, an id of 0, or a name twice.
void ToProto(const placement::NodeInfo& node, control::Node* out);
placement::NodeInfo FromProto(const control::Node& node);
void ToProto(const keyspace::Placement& placement, control::Placement* out);
keyspace::Placement FromProto(const control::Placement& placement);
void ToProto(const keyspace::Promise& promise, control::Promise* out);
keyspace::Promise FromProto(const control::Promise& promise);
void ToProto(const placement::ShardReplica& replica, control::Replica* out);
std::optional<placement::ShardReplica> FromProto(const control::Replica& replica);
void ToProto(const primary::Change& change, control::ChangeLeadership* out);
std::optional<primary::Change> FromProto(const control::ChangeLeadership& change);
void ToProto(const placement::ClusterMap& map, control::Map* out);
std::optional<placement::ClusterMap> FromProto(const control::Map& map);
/// What a joining node needs to reach the others: the map without any keyspace but `main`.
placement::ClusterMap AddressBookOf(const placement::ClusterMap& map);

RangeLimits FromProto(const control::RangeLimits& limits);

std::string EncodeControlData(const ControlData& data);
std::optional<ControlData> DecodeControlData(std::string_view bytes);

}  // namespace coterie::node
