#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "node/host/config.h"
#include "runtime/world.h"

namespace coterie::files {
class FileStorage;
}
namespace coterie::mesh {
class ControlPlane;
}
namespace coterie::encryption {
class NodeEncryption;
}
namespace coterie::net {
class Outgoing;
}
namespace coterie::node {
class AccessControl;
class Commits;
class Control;
class Events;
class FailureDetector;
class Feeds;
class Lanes;
class LiveSettings;
class Migrations;
class Node;
class Queues;
class Relays;
class Sagas;
class ShardClient;
class Streams;
class Transport;
}  // namespace coterie::node

namespace coterie::door {

class Door;

/// What a node offers to its doors. All of it, and this, outlives them.
struct Host {
  runtime::World& world;
  const node::NodeConfig& config;
  std::string_view version;      ///< of this program
  node::LiveSettings& settings;  ///< of `config`: for doors that keep copies of it
  node::Node& node;
  std::uint64_t cluster_id;
  node::Control& control;
  node::AccessControl& access;  ///< who a client is, and what it may do
  node::Transport& transport;
  const node::FailureDetector& detector;
  node::ShardClient& shards;         ///< and its directory: every keyspace, by its name
  node::Commits& commits;            ///< transactions with participants outside of the cluster
  node::Lanes* lanes;                ///< null: the node has one
  node::Queues* queues = nullptr;    ///< on the same streams (node/kind/queues.h)
  node::Events* events = nullptr;    ///< of all event keyspaces (node/kind/events.h)
  node::Streams* streams = nullptr;  ///< of all stream keyspaces (node/kind/streams.h)
  node::Sagas* sagas = nullptr;      ///< of all keyspaces partitioned by range (service/saga/)
  node::Feeds* feeds = nullptr;      ///< of all keyspaces' changes (node/kind/feeds.h)
  node::Relays* relays = nullptr;    ///< of all SQL databases (service/relay/)
  node::Migrations* migrations = nullptr;
  files::FileStorage* files = nullptr;
  mesh::ControlPlane* mesh = nullptr;
  net::Outgoing* outgoing = nullptr;                 ///< the way to services outside of the cluster
  encryption::NodeEncryption* encryption = nullptr;  ///< null: the node has no key
  /// The whole process's figures, as Prometheus reads them.
  std::function<std::string()> metrics;
  /// Whether a node can be removed without the last copies of any data. Errors: kTooFewNodes (it
  /// cannot), kTimedOut (that is not known), kNoLeader.
  std::function<runtime::Task<Status>(NodeId node, Instant deadline)> check_removal;
  /// All of them, once they are made.
  const std::vector<std::unique_ptr<Door>>& doors;
};

}  // namespace coterie::door
