#pragma once

#include <string>

#include "door/redis/wire/namespace.h"
#include "node/settings/redis_cluster.h"
#include "runtime/task.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

class Connection;
struct DoorState;

/// What a connection has to do with cluster mode. It travels with the connection between reactors.
struct ClusterClient {
  node::RedisClusterMode mode = node::RedisClusterMode::kNo;  ///< of its keyspace
  bool by_name = false;         ///< it has chosen its keyspace with COTERIE USE
  bool knows_slots = false;     ///< it has sent CLUSTER SLOTS, SHARDS or NODES
  bool reads_anywhere = false;  ///< READONLY

  /// Whether it gets MOVED. No cluster client sends COTERIE USE, so tools avoid MOVED with it.
  bool redirected() const {
    if (mode == node::RedisClusterMode::kNo) return false;
    return knows_slots || (mode == node::RedisClusterMode::kYes && !by_name);
  }
};

/// CLUSTER, READONLY, READWRITE and ASKING, and the commands that a cluster client sends to every
/// master of a sharded database. It runs on the first reactor, except for other nodes' questions.
class ClusterCommands final : public Executor {
 public:
  explicit ClusterCommands(DoorState& door) : door_(door) {}

  /// `keyspace` may be null.
  node::RedisClusterMode ModeOf(const placement::Keyspace* keyspace) const;
  /// Whether INFO, HELLO and CONFIG GET present this node as part of a Redis Cluster.
  bool IsAnnounced() const;

  /// Whether the CLUSTER command needs Run. If not, Answer replies at once.
  bool MustWait(Connection& connection, Words words) const;
  void Answer(Connection& connection, CommandId id, Words words, Reply& reply) const;

  /// Whether Run must take this command of the connection's keyspace.
  static bool IsSentToEachMaster(const ClusterClient& client, const Context& context);

  Step Begin(const Context&, Words, std::string&, node::WriteTicket&) override {
    return Step::kSuspend;
  }
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;

 private:
  void Describe(Connection& connection, Words words, Reply& reply) const;
  /// COUNTKEYSINSLOT and GETKEYSINSLOT.
  runtime::Task<std::string> ScanSlot(Context context, OwnedWords words);
  /// KEYS, SCAN, DBSIZE and RANDOMKEY, on the slots of this node.
  runtime::Task<std::string> RunOnOwnShards(Context context, OwnedWords words, bool as_replica);
  runtime::Task<std::string> RunFunctionCommand(Context context, OwnedWords words);

  DoorState& door_;
};

}  // namespace coterie::door::redis
