#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "door/common/door.h"
#include "door/kafka/broker_defaults.h"
#include "door/kafka/groups/group.h"
#include "node/host/per_reactor.h"
#include "runtime/world.h"

namespace coterie::node {
class AccessControl;
class PartitionAdmin;
class Queues;
class StreamLag;
class Streams;
}  // namespace coterie::node

namespace coterie::door::kafka {

/// Bounds and times of the door.
struct KafkaDoorLimits {
  std::size_t produce_bytes_max = 64u << 20;  ///< of a request with records
  std::size_t request_bytes_max = 8u << 20;   ///< of any other
  std::size_t fetch_bytes_max = 64u << 20;    ///< of one answer, whatever is asked for
  /// Memory of one response apart from records; over it the connection is closed.
  std::size_t reply_bytes_max = 128u << 20;
  std::size_t produces_max = 16;                        ///< of one connection, under way at once
  std::size_t inflated_bytes_max = 64u << 20;           ///< of a compressed batch
  std::size_t topics_made_max = 100;                    ///< by naming them, in one request
  Duration idle_max = std::chrono::minutes(10);         ///< then a silent connection is closed
  Duration request_patience = std::chrono::minutes(2);  ///< from a request's first byte to its last
  /// A client that takes nothing of a MiB for so long is disconnected.
  Duration answer_patience = 60s;
  Duration fetch_wait_max = std::chrono::minutes(5);
  Duration request_timeout = 10s;  ///< of a request that names none
  GroupLimits groups;
};

/// A node as its clients find it.
struct Broker {
  std::int32_t id = 0;
  std::string host;
  std::int32_t port = 0;
  std::string rack;     ///< "": of none
  bool reached = true;  ///< by the node that tells of it
};

class ChangeTopics;
struct DoorState;

/// What the door stands on. All outlive it.
struct KafkaDoorOptions {
  node::Streams* streams = nullptr;              ///< never null
  node::Queues* queues = nullptr;                ///< on the same streams; never null
  ChangeTopics* changes = nullptr;               ///< null: there are no topics of changes
  node::StreamLag* lag = nullptr;                ///< null: no replica is ever behind
  node::PartitionAdmin* admin = nullptr;         ///< null: its requests are refused
  std::function<std::vector<Broker>()> brokers;  ///< nodes with such a door, by their numbers
  NodeId self;
  std::string cluster_id;
  std::string data_dir;                   ///< where the node has all that it has
  node::AccessControl* access = nullptr;  ///< who a client is; null: there are no users
  /// Changes when the keyspace that counts producer IDs is created again or replaced.
  std::function<std::uint64_t()> catalog_identity = [] { return std::uint64_t{0}; };
  KafkaDoorLimits limits;
  std::shared_ptr<BrokerDefaults> defaults = std::make_shared<BrokerDefaults>();
  /// The memory of the fetch sessions of all reactors.
  std::shared_ptr<std::atomic<std::size_t>> session_bytes =
      std::make_shared<std::atomic<std::size_t>>(0);
  /// The number of the newest connection on any reactor.
  std::shared_ptr<std::atomic<std::uint64_t>> last_client =
      std::make_shared<std::atomic<std::uint64_t>>(0);
  node::PerReactor<DoorState> reactors{};
};

/// Serves Kafka's protocol for streams. README.md lists the requests, and what differs.
class KafkaDoor final : public Door {
 public:
  KafkaDoor(runtime::World& world, KafkaDoorOptions options);
  ~KafkaDoor() override;
  Acceptor& acceptor() override;
  DoorState& state() { return *state_; }

 private:
  const std::unique_ptr<DoorState> state_;
};

}  // namespace coterie::door::kafka
