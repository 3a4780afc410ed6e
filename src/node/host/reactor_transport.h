#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "node/host/peer_endpoint.h"

namespace coterie::node {

class Transport;

/// The way to the other nodes from a reactor other than the first. It connects to a peer when it
/// first has something to send. Until then, and whenever that connection is down, its frames go
/// through the first reactor's Transport, which alone decides whether a peer is reachable.
class ReactorTransport final : public PeerEndpoint {
 public:
  /// `first` is used only on the first reactor.
  ReactorTransport(runtime::World& world, NodeId self, Transport& first);
  ~ReactorTransport() override;

  /// A peer as the first reactor sees it.
  struct PeerState {
    std::string name;
    bool connected = false;
    bool faulty = false;  ///< a fault is injected, which only the first reactor applies
    bool sparse = false;  ///< the cluster is large, so an idle connection is closed
  };
  void SetPeer(NodeId id, PeerState state);
  void RemovePeer(NodeId id);
  /// Ends every connection and every call that is being served.
  void Stop();

  bool connected(NodeId peer) const override;

 private:
  struct Link;
  struct Traffic {
    std::uint64_t sent_messages = 0;
    std::uint64_t sent_bytes = 0;
    std::uint64_t received_messages = 0;
    std::uint64_t received_bytes = 0;
    std::uint64_t dropped = 0;
  };

  bool Enqueue(NodeId to, FrameType type, const net::FrameBody& body,
               std::uint32_t deadline_ms) override;
  bool EnqueueBulk(NodeId to, BufferChain call, std::uint32_t deadline_ms) override;
  std::size_t QueuedBytes(NodeId to) const override;
  bool NoteReceived(NodeId from, std::size_t bytes) override;

  runtime::Task<void> Connect(NodeId to, Link* link);
  runtime::Task<void> WriteUntilClosed(NodeId to, Link* link);
  runtime::Task<void> ReadPongs(Link* link);
  runtime::Task<void> Ping(NodeId to, Link* link);
  void NoteUse(NodeId peer, Link& link);
  Traffic& CountersOf(Link& link);
  void Tell(MetricSamples& out) const;

  Transport& first_;
  std::map<NodeId, std::unique_ptr<Link>> links_;
  bool sparse_ = false;
  Traffic total_;  // of all peers, once the cluster is large
  const std::shared_ptr<const Metrics::Source> metrics_;
};

}  // namespace coterie::node
