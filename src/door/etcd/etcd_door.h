#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "door/common/door.h"
#include "net/grpc.h"
#include "net/http.h"
#include "node/host/config.h"
#include "runtime/task.h"

namespace coterie::node {
class AccessControl;
class KvClient;
}  // namespace coterie::node

namespace coterie::door::etcd {

class Forwarder;

/// What clients may do to the cluster.
struct Membership {
  using Change = std::function<runtime::Task<Status>(std::string peer, Instant deadline)>;

  /// Takes a machine out. Errors: kNoNode, kTooFewNodes and those of Replica::Propose.
  std::function<runtime::Task<Status>(NodeId node, Instant deadline)> remove;
  /// One is to come, by its peer address. Errors: of node::Expect.
  Change announce;
  /// It is expected no longer.
  Change forget;
  /// The peer addresses of those that were announced and have not come yet.
  std::function<std::vector<std::string>()> expected;
};

/// Bounds and times of the door; the defaults are etcd's.
struct EtcdDoorOptions {
  std::string version = "3.6.0";  ///< what Status and /version say; clients switch features by it
  /// Of a request without a shorter deadline of its own.
  Duration request_timeout = node::kRequestTimeout;
  Duration election_timeout = 1000ms;
  std::size_t request_bytes_max = 1536u << 10;
  std::size_t txn_operations_max = 128;
  std::int64_t lease_ttl_min_seconds = 2;  ///< shorter leases are raised to it
  std::size_t long_ranges_max = 16;  ///< ranges of more than one turn at once; over it refused
  Duration read_patience = 60s;      ///< a client that takes nothing of a long answer for so long
  std::size_t watchers_max = 65536;  ///< per stream; one more is refused
  std::size_t watch_answers_max =
      1024;  ///< unsent created/canceled answers before receiving pauses
  std::size_t watch_batch_bytes = 256u << 10;  ///< polled from one watcher in its turn
  std::size_t watch_fragment_bytes =
      1536u << 10;  ///< of one message to a watcher that asked for fragments
  Duration watch_progress_interval = std::chrono::minutes(10);  ///< plus up to a tenth, at random
  /// Who a client is, and what it may do. Null: there are no users.
  node::AccessControl* access = nullptr;
  /// Whether others than users may reach the door: they may not change the cluster.
  bool strangers = false;
  bool tls = false;                      ///< member URLs begin with https://
  std::optional<Membership> membership;  ///< none: MemberAdd and MemberRemove are refused
  /// What /metrics answers: etcd's are on its clients' port. Empty: there is no such page.
  std::function<std::string()> metrics;
  /// Fetches what the other reactors have counted. May be empty.
  std::function<runtime::Task<void>()> refresh_metrics;
  /// Takes calls to a voter while this node is a map follower. Null: it never is one.
  std::shared_ptr<Forwarder> forwarder;
};

/// Serves the etcd v3 API for one keyspace: KV, Watch, Lease, Cluster and Maintenance over gRPC,
/// and the health pages over HTTP. README.md lists every method and limit.
///
/// This node must have a replica of the keyspace for as long as the door lives, though it is empty
/// while calls are forwarded.
class EtcdDoor final : public Door {
 public:
  EtcdDoor(node::KvClient keyspace, EtcdDoorOptions options);
  ~EtcdDoor() override;

  Acceptor& acceptor() override;
  const net::HttpServer& server() const;

  /// As of the options, from now on.
  void SetTimes(Duration request_timeout, Duration watch_progress_interval);
  const net::GrpcMethods& methods() const;
  /// GET /version, /health, /metrics, /livez[/check] and /readyz[/check]; 404 for the rest.
  const net::HttpHandler& pages() const;

 private:
  struct Services;
  const std::unique_ptr<Services> services_;
};

}  // namespace coterie::door::etcd
