#pragma once

#include <cstdint>
#include <functional>

#include "runtime/world.h"

namespace coterie::node {
class Directory;
class Events;
class KeyCommands;
class Queues;
class Streams;
}  // namespace coterie::node

namespace coterie::relay {

/// What a relay uses of its reactor. All of it outlives the relay.
struct Host {
  runtime::World* world = nullptr;
  const node::Directory* directory = nullptr;
  node::Streams* streams = nullptr;
  node::Queues* queues = nullptr;
  node::Events* events = nullptr;
  /// It returns null if the node has no Redis listener.
  std::function<node::KeyCommands*()> key_commands{};
  std::uint64_t cluster_id = 0;
};

}  // namespace coterie::relay
