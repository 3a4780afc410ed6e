#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/time.h"
#include "door/redis/wire/namespace.h"
#include "runtime/network.h"
#include "runtime/task.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

struct DoorState;

/// The address that a node advertises to Redis clients; nullopt if it does not serve them.
std::optional<runtime::Address> RedisAddressOf(const placement::ClusterMap& map, NodeId id);

/// Failover for Redis clients. Every node answers the SENTINEL command, and presents the leader of
/// the control keyspace as the master, so all nodes that reach a majority name the same one. A node
/// that reaches no majority names none, and reports itself as a replica whose link is down.
class Sentinel {
 public:
  static constexpr std::string_view kMasterName = "mymaster";
  /// A node publishes here when a client uses SENTINEL, so that the other nodes know of it.
  static constexpr std::string_view kHelloChannel = "__sentinel__:hello";

  explicit Sentinel(DoorState& door) : door_(door) {}
  Sentinel(const Sentinel&) = delete;

  /// Tracks the leader until it is cancelled. Requires: RedisDoorOptions::leader and a transport.
  runtime::Task<void> Monitor();

  /// SENTINEL. Requires: the subcommand and the number of arguments are valid.
  void Run(Words words, Reply& reply);
  /// ROLE.
  void RunRole(Reply& reply) const;
  /// The lines of INFO's replication section that describe the role.
  std::string InfoLines() const;
  bool cut_off() const { return cut_off_; }

 private:
  enum class Role : std::uint8_t { kMaster, kReplica, kSentinel };

  bool Reaches(NodeId node) const;
  /// The node to present as the master while `leader` leads; 0 if no node serves Redis.
  NodeId ChooseMaster(NodeId leader) const;
  void SwitchMaster(NodeId next);
  void DisconnectClients();
  void DisconnectSubscribers();
  bool InUse() const;
  void AnnounceUse();
  void Describe(NodeId node, Role role, Reply& reply) const;
  void DescribeOthers(NodeId except, Role role, Reply& reply) const;

  DoorState& door_;
  NodeId master_;  // the last one known; 0 before the first election
  bool cut_off_ = false;
  bool missing_messages_ = false;  // cut off for so long that subscribers were disconnected
  Instant leader_seen_{};
  bool asked_ = false;
  Instant next_hello_{};
};

}  // namespace coterie::door::redis
