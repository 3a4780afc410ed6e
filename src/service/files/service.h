#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "model/files/rows.h"
#include "net/request_memory.h"
#include "net/timed_stream.h"
#include "node/host/config.h"
#include "node/route/shard_client.h"
#include "storage/chunks/store.h"

namespace coterie::node {
class AccessControl;
class SnsTopics;
class Streams;
}  // namespace coterie::node

namespace coterie::files {

using runtime::Task;

class Census;

/// Rows of Table::kEvents, with their keys.
using EventRows = std::vector<std::pair<std::string, PendingEvent>>;

struct EventDestinations {
  node::Streams* streams = nullptr;
  std::shared_ptr<node::SnsTopics> sns_topics;
  node::AccessControl* access = nullptr;  ///< says who may write to them
};

/// The most frames that a transfer buffers with this redundancy.
std::size_t BufferedFrames(const Redundancy& redundancy);

/// What a transfer holds until it ends.
struct Transfer {
  runtime::Semaphore::Permit descriptors{nullptr, {0}};
  runtime::Reservation buffers{};
};

/// File storage on one reactor: what the functions of this module share.
class Service {
 public:
  /// Opens a connection on which another node calls ServeFragments.
  using Connect = std::function<Task<Result<std::unique_ptr<runtime::Stream>>>(NodeId)>;
  /// `world` and `shards` outlive it. `former_directories` are read, but get no new fragments.
  Service(runtime::World& world, node::ShardClient& shards, const node::NodeConfig& config,
          const std::vector<std::string>& former_directories, Connect connect);

  runtime::World& world() const { return world_; }
  const node::Directory& directory() const { return shards_.directory(); }
  chunks::Store& store() { return store_; }
  /// Null on all reactors but the first.
  Census* census() const { return census_; }
  void set_census(Census* census) { census_ = census; }
  /// Outdates this node's census, since a bucket's redundancy has changed.
  void NoteAlteration() const { on_alteration_(); }
  void set_on_alteration(std::function<void()> action) { on_alteration_ = std::move(action); }
  /// This reactor's streams and SNS topics, which receive the notifications of buckets.
  node::Streams& streams() const { return *destinations_.streams; }
  node::SnsTopics& sns_topics() const { return *destinations_.sns_topics; }
  node::AccessControl& access_control() const { return *destinations_.access; }
  void set_destinations(EventDestinations destinations) { destinations_ = std::move(destinations); }
  /// Delivers committed events in the background. SweepEvents finds those that this misses.
  void DeliverSoon(EventRows events);
  /// Whether the cluster's active version has it.
  bool Supports(Feature feature) const {
    return HasFeature(directory().map()->active_version, feature);
  }
  /// As of the node's start.
  const node::NodeConfig& config() const { return config_; }
  NodeId self() const { return directory().self(); }
  /// The ID of the metadata keyspace's first shard; 0: there is no such keyspace.
  std::uint64_t generation() const;
  /// Background work changes nothing while this holds.
  bool IsBeingRestored() const;
  std::uint64_t NowMs() const;
  std::string NewId() const;

  bool IsReachable(NodeId node) const { return node == self() || shards_.IsConnected(node); }
  /// Whether this node has the least ID of those that it can reach.
  bool IsFirstReachable() const;
  /// The reachable nodes that are not draining, in random order.
  std::vector<NodeId> OpenNodes() const;

  /// Waits until a transfer of `bytes` may hold its buffers, which count in `memory` together with
  /// `more_buffered`, and its descriptors. Error SlowDown.
  Task<FileResult<Transfer>> AdmitTransfer(const net::RequestMemory* memory, Redundancy redundancy,
                                           std::uint64_t bytes, std::size_t more_buffered = 0);
  /// Waits for memory as long as a transfer does. Error SlowDown.
  Task<FileStatus> Reserve(runtime::Reservation* reservation, std::size_t bytes);
  /// For another node's request. Null: this node has too many.
  Task<runtime::Semaphore::Permit> AdmitPeer(std::size_t descriptors);

  /// Sends a request to the node of its first fragment, and returns the connection once that node
  /// has acknowledged it. Errors: kConnectFailed, kConnectionClosed, kTimedOut.
  Task<Result<std::unique_ptr<net::TimedStream>>> Call(const FragmentRequest* request);
  /// Takes back a connection whose request has ended.
  void Release(NodeId node, std::unique_ptr<net::TimedStream> connection);
  /// Serves a connection from another node.
  void Accept(std::unique_ptr<runtime::Stream> stream);

 private:
  Task<void> CloseIdle();
  Task<void> DeliverQueued();

  runtime::World& world_;
  node::ShardClient& shards_;
  const node::NodeConfig config_;
  const Connect connect_;
  chunks::Store store_;
  Census* census_ = nullptr;
  std::function<void()> on_alteration_ = [] {};
  // Descriptors. They are apart, so that two nodes with all their own transfers under way can still
  // serve each other's.
  runtime::Semaphore own_descriptors_;
  runtime::Semaphore peer_descriptors_;
  std::multimap<NodeId, std::unique_ptr<net::TimedStream>> idle_;
  EventDestinations destinations_;
  EventRows queued_events_;
  bool delivers_ = false;
  runtime::Scope delivering_;
  runtime::Scope closing_;
  runtime::Scope serving_;
};

}  // namespace coterie::files
