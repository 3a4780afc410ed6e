#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "door/common/door.h"
#include "net/grpc.h"
#include "net/http.h"
#include "runtime/world.h"

namespace coterie::node {
class AccessControl;
class Events;
}  // namespace coterie::node

namespace coterie::door::kurrent {

struct KurrentDoorOptions {
  node::Events* events = nullptr;
  /// Who a client is, and what it may do. Null: there are no users.
  node::AccessControl* access = nullptr;
  /// A node that has such a door.
  struct Member {
    NodeId id;
    runtime::Address address;
    bool alive = true;
  };
  std::function<std::vector<Member>()> members;
  Duration request_timeout = std::chrono::seconds(5);
  std::size_t append_bytes_max = 1u << 20;
};

/// Serves the keyspace `eventstore` by KurrentDB's gRPC (v1): Streams, PersistentSubscriptions, and
/// what its clients ask about a cluster. README.md lists every method and limit.
class KurrentDoor final : public Door {
 public:
  KurrentDoor(runtime::World& world, KurrentDoorOptions options);
  ~KurrentDoor() override;
  Acceptor& acceptor() override;
  const net::HttpServer& server() const;

 private:
  struct Services;
  const std::unique_ptr<Services> services_;
};

}  // namespace coterie::door::kurrent
