#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "net/frame.h"
#include "node/host/peers.h"
#include "node/host/transit_memory.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::runtime {
class MovingStream;
}

namespace coterie::node {

class ShardLocator;

/// One reactor's end of the messages and calls between nodes: its handlers, and the calls that it
/// awaits. A call or a reply may arrive on any reactor, and is passed to the one that it is for.
/// Subclasses own the outgoing connections.
class PeerEndpoint : public Peers {
 public:
  /// Handlers that may keep a large body, or respond with one, without a copy.
  using SharedMessageHandler = std::function<void(NodeId from, const Buffer& body)>;
  using SharedCallHandler =
      std::function<runtime::Task<Result<BufferChain>>(NodeId from, Buffer body, Instant deadline)>;

  /// `calls_max`: of calls that are awaited at once.
  PeerEndpoint(runtime::World& world, NodeId self, std::size_t calls_max);

  /// The node has several reactors. `locator` outlives this. Before anything is sent or received.
  void SetLocator(ShardLocator& locator) { locator_ = &locator; }

  /// Set before anything is received.
  void OnMessage(FrameType type, MessageHandler handler) override {
    on_message_[type] = std::move(handler);
  }
  void OnSharedMessage(FrameType type, SharedMessageHandler handler) {
    on_message_[type] = std::move(handler);
  }
  void OnCall(Method method, CallHandler handler) override {
    on_call_[method] = std::move(handler);
  }
  /// For calls that name `shard`, before those of OnCall; may be set at any time.
  void OnShardCall(ShardId shard, Method method, CallHandler handler);
  void OnSharedShardCall(ShardId shard, Method method, SharedCallHandler handler);
  /// Takes a shard's handlers away and ends the calls under way in them: their callers get no
  /// reply. Not from inside one of them.
  void RemoveShard(ShardId shard);
  /// Takes a shard's handlers away, but lets the calls under way go on while the result is held.
  std::shared_ptr<void> DetachShard(ShardId shard);
  /// Called when a connection to or from a peer is lost or silent. This is all that groups which
  /// have quiesced know of each other's machines. In a large cluster, it is also called when gossip
  /// reports that a peer has died or restarted.
  void OnLost(std::function<void(NodeId)> handler) { on_lost_ = std::move(handler); }

  void Send(NodeId to, FrameType type, std::string_view body, std::string_view rest = {}) override;
  runtime::Task<Result<std::string>> Call(NodeId to, Method method, std::string body,
                                          Instant deadline, ShardId shard = {}) override;
  /// As Send, but the queue shares the references of `body`.
  void SendShared(NodeId to, FrameType type, const BufferChain& body);
  runtime::Task<Result<Buffer>> CallShared(NodeId to, Method method, BufferChain body,
                                           Instant deadline, ShardId shard) override;

  /// For what this reactor holds to send it to other nodes, or has received from them.
  TransitMemory& transit_memory() { return transit_memory_; }

 protected:
  /// A reactor's own connection is pinged this often, and closed after so many silent intervals.
  static constexpr Duration kReactorPingInterval = 1s;
  static constexpr int kReactorSilentPings = 5;

  /// To another node. False if the frame was dropped for sure.
  virtual bool Enqueue(NodeId to, FrameType type, const net::FrameBody& body,
                       std::uint32_t deadline_ms) = 0;
  /// The same for the body of a kCall frame that goes on the bulk connection.
  virtual bool EnqueueBulk(NodeId to, BufferChain call, std::uint32_t deadline_ms) = 0;
  /// Of the frames that wait for this reactor's connection to a peer.
  virtual std::size_t QueuedBytes(NodeId to) const = 0;
  /// Whether frames for the peer wait for a connection, and are discarded if it cannot be opened.
  virtual bool IsConnecting(NodeId /*to*/) const { return false; }
  /// Counts a frame. False: the sender is no peer any more.
  virtual bool NoteReceived(NodeId from, std::size_t bytes) = 0;

  void OnFrame(NodeId from, const net::Frame& frame);
  /// Has a reactor of this node read the connection that reactor `sender` of a peer has made.
  /// `decoder` has what followed its first frame.
  void DealConnection(NodeId from, std::size_t sender, std::unique_ptr<runtime::Stream>* stream,
                      net::FrameDecoder decoder);
  /// Calls that still wait for a connection fail as not applied, and others as unknown.
  void FailCalls(NodeId to, bool only_bulk = false);
  /// The connection that the calls to a peer have waited for is open.
  void MarkCallsSent(NodeId to);
  bool HasCalls(NodeId to) const;
  /// Enlarges a connection's buffer if a read has filled it, so that quiet connections stay small.
  static void GrowIfFilled(std::vector<char>& buffer, std::size_t read, std::size_t bytes_max);
  /// Calls the OnLost handlers of all reactors.
  void ReportLost(NodeId peer);
  /// Ends the calls that are being served, and the connections that are being read.
  void StopServing();

  runtime::World& world() const { return world_; }
  NodeId self() const { return self_; }
  /// Null: the node has one reactor.
  ShardLocator* locator() const { return locator_; }

 private:
  friend class Transport;  // the first reactor's endpoint, which acts on the others
  using AnyCallHandler = std::variant<CallHandler, SharedCallHandler>;
  struct ShardCalls {
    std::map<Method, AnyCallHandler> handlers;
    runtime::Scope answers;
  };
  struct PartialReply;
  struct ReplySlot;
  struct PendingCall {
    NodeId to;
    bool bulk;
    bool unsent;
    ReplySlot* slot;
    std::shared_ptr<PartialReply> partial{};  // null until a part arrives
  };
  struct IncomingCall {
    NodeId from;
    std::uint64_t id;
    Method method;
    ShardId shard;
    Buffer body;
    Instant deadline;
    runtime::TraceContext trace{};
  };

  std::size_t index() const;
  ShardCalls& CallsOf(ShardId shard);
  template <class Body>
  runtime::Task<Result<Body>> CallFor(NodeId to, Method method, BufferChain body, Instant deadline,
                                      ShardId shard);
  /// As Enqueue, but calls and replies may also go to this node.
  bool Post(NodeId to, FrameType type, BufferChain body, std::uint32_t deadline_ms);
  runtime::Task<void> Loop(net::Frame frame);
  void OnCallFrame(NodeId from, const net::Frame& frame);
  /// `forwarded`: by another reactor. It is served or refused here, so that it cannot circle.
  void Route(IncomingCall call, bool forwarded);
  runtime::Task<void> RouteWhenReleased(IncomingCall call);
  runtime::Task<void> Serve(IncomingCall call, AnyCallHandler* handler);
  template <class Body, class Handler>
  runtime::Task<void> ServeWith(IncomingCall call, Handler* handler);
  /// False: the send queue has to become shorter first, or there is no connection.
  bool TryReply(NodeId to, const BufferChain& reply);
  runtime::Task<void> ReplyInParts(const IncomingCall* call, Buffer reply);
  runtime::Task<Result<BufferChain>> OnReplyPart(NodeId from, Buffer body);
  /// Whether the budget allows a large forwarded request. Error kOverloaded (not applied).
  Status AdmitForwarded(std::size_t bytes);
  void OnReplyFrame(NodeId from, const Buffer& body, bool is_part = false);
  void Resolve(NodeId from, std::uint64_t id, Result<Buffer> result, bool is_part);
  runtime::Task<void> ReadConnection(NodeId from, std::size_t sender,
                                     std::unique_ptr<runtime::MovingStream> moving,
                                     net::FrameDecoder decoder);
  /// True if the peer closed the connection because it was idle.
  runtime::Task<bool> ReadFrames(NodeId from, runtime::Stream* stream, net::FrameDecoder* decoder,
                                 bool* heard);
  runtime::Task<void> CloseIfSilent(runtime::Stream* stream, bool* heard);

  runtime::World& world_;
  const NodeId self_;
  const std::size_t calls_max_;
  TransitMemory transit_memory_;
  TransitMemory forwarded_memory_;  // clients' requests from other nodes that are being served
  ShardLocator* locator_ = nullptr;
  std::map<FrameType, SharedMessageHandler> on_message_;
  std::map<Method, AnyCallHandler> on_call_;
  std::map<ShardId, std::unique_ptr<ShardCalls>> on_shard_call_;
  std::function<void(NodeId)> on_lost_;
  std::uint64_t next_call_;  // begins anywhere: a reply may outlive the process that called
  std::map<std::uint64_t, PendingCall> calls_;
  /// The newest connection from each reactor of each peer.
  std::map<std::pair<NodeId, std::size_t>, runtime::Stream*> incoming_;
  runtime::Scope serving_;  // last: its tasks use everything above
};

}  // namespace coterie::node
