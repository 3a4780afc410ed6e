#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "door/common/door.h"
#include "door/redis/wire/namespace.h"
#include "keyspace/read_consistency.h"
#include "node/control/policy.h"
#include "node/host/config.h"
#include "node/kind/key_commands.h"
#include "runtime/world.h"
#include "service/redis/history.h"

namespace coterie::node {
class AccessControl;
class Lanes;
class Peers;
class ShardClient;
class Transport;
}  // namespace coterie::node

namespace coterie::door::redis {

/// Bounds and times of the door.
struct RedisDoorLimits {
  std::size_t bulk_bytes_max = 64u << 20;
  std::size_t batch_bytes_max = 256u << 10;  ///< of replies before they are written
  std::size_t batch_commands_max = 4096;     ///< begun before others have their turn
  std::size_t push_bytes_max = 64u << 20;    ///< unwritten messages of a subscriber
  /// Replies that a client has not taken: over it, it is not read.
  std::size_t output_bytes_max = 64u << 20;
  /// A client that is not read and takes nothing for so long is disconnected.
  Duration output_patience = 60s;
  Duration request_timeout = node::kRequestTimeout;  ///< of a command that waits
};

struct LanePlace;

/// What the door stands on. All outlive it.
struct RedisDoorOptions {
  node::ShardClient* router = nullptr;     ///< never null
  node::Transport* transport = nullptr;    ///< null: a node alone
  node::AccessControl* access = nullptr;   ///< who a client is; null: there are no users
  node::Peers* peers = nullptr;            ///< for commands that are passed on; null: `transport`
  node::Lanes* lanes = nullptr;            ///< beside this one; null: none, or this is one of them
  std::shared_ptr<const LanePlace> place;  ///< of a lane beside the first; null: it is the first
  std::uint64_t cluster_id = 0;            ///< the tokens of another cluster's are refused
  RedisDoorLimits limits;
  /// Instead of limits.request_timeout: it may change, for all lanes. Null: it does not.
  std::shared_ptr<const std::atomic<Duration>> request_timeout;
  Duration RequestTimeout() const {
    return request_timeout == nullptr ? limits.request_timeout
                                      : request_timeout->load(std::memory_order_relaxed);
  }
  /// What reads of a keyspace ask for whose client does not say; empty: what its kind does.
  std::function<std::optional<keyspace::ReadConsistency>(const std::string& keyspace)> read_default;
  /// The cluster's settings. Empty: all have their defaults.
  std::function<node::PolicyPtr()> policy = {};
  /// The leader of the control keyspace, or 0. Empty: this node never counts as cut off.
  std::function<NodeId()> leader;
  ordered::HistoryBound history;
};

/// What the door has done since it was made.
struct RedisDoorStats {
  std::uint64_t untaken = 0;  ///< connections ended because their output was not taken
  std::uint64_t commands = 0;
  std::uint64_t errors = 0;  ///< error replies
  std::uint64_t expired_keys = 0;
  std::uint64_t input_bytes = 0;
  std::uint64_t output_bytes = 0;
  std::uint64_t messages = 0;   ///< PUBLISH, here and from other nodes
  std::uint64_t forwarded = 0;  ///< commands passed to other nodes

  RedisDoorStats& operator+=(const RedisDoorStats& other);
};

/// Serves the Redis protocol (RESP2 and RESP3) for every keyspace that has a database number.
/// README.md lists what is served where. When the World's Connections have no room a new client is
/// told so, as Redis does: "-ERR max number of clients reached". Registers its handlers with
/// `transport`: make it before Transport::Start, and destroy it after Transport::Stop.
class RedisDoor final : public Door {
 public:
  RedisDoor(runtime::World& world, RedisDoorOptions options);
  ~RedisDoor() override;

  Acceptor& acceptor() override;
  node::KeyCommands* key_commands(std::size_t reactor) override;
  RedisDoorStats stats() const;

 private:
  const std::unique_ptr<struct DoorState> state_;
};

}  // namespace coterie::door::redis
