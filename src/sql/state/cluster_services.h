#pragma once

#include <functional>

namespace coterie::files {
class Service;
}

namespace coterie::node {
class Directory;
class Queues;
class RelayClient;
class Streams;
}  // namespace coterie::node

namespace coterie::sql {

/// What the functions of schema `coterie` use of the other data models. All belong to the session's
/// reactor, and outlive its statements.
struct ClusterServices {
  const node::Directory* directory = nullptr;
  node::Streams* streams = nullptr;
  node::Queues* queues = nullptr;
  node::RelayClient* relay = nullptr;
  /// Empty: the node has no file storage.
  std::function<files::Service&()> files{};
};

}  // namespace coterie::sql
