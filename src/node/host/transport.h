#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/log_throttle.h"
#include "base/status.h"
#include "base/time.h"
#include "net/frame.h"
#include "node/host/config.h"
#include "node/host/peer_endpoint.h"
#include "runtime/newcomers.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::placement {
struct ClusterMap;
}

namespace coterie::security {
class Credentials;
}

namespace coterie::node {

class PeerKeys;

/// A fault injected into what this node sends to one peer (demo clusters only).
struct LinkFault {
  bool cut = false;
  Duration delay{};
};

struct PeerStatus {
  NodeId id;
  std::string name;
  bool connected = false;  ///< as Transport::connected
  Duration silent_for{};   ///< since anything came from it; max() if never
  LinkFault fault;
  std::uint32_t version = 0;  ///< what it knows, while its connection stands; 0: it does not
  bool refused = false;       ///< it said that this node is not of its cluster (any more)
  /// The cluster is large, so silence means nothing, and gossip has not declared the peer dead.
  bool alive_by_gossip = false;

  bool HeardWithin(Duration limit) const { return alive_by_gossip || silent_for <= limit; }
};

/// The first reactor's messages to and from the other nodes. One connection per direction and peer;
/// a node speaks only on the one it made, and answers pings on the other's; the answers tell what
/// time it is there (World::date). Messages may be lost (no connection, a full queue, a fault) but
/// are whole, in order per connection, and come from a node of the same cluster.
///
/// In a small cluster, it stays connected to every peer. In a large one (FollowLargeMap), it stays
/// connected only to its neighbors; other connections open on demand and close when they are idle.
class Transport final : public PeerEndpoint {
 public:
  struct Limits {
    std::size_t queue_bytes_max = 64u << 20;  ///< per peer; over it messages are dropped
    std::size_t calls_max = 65536;            ///< answers awaited at once; over it kOverloaded
    /// A connection is asked for a sign of life this often, and ended after so many in a row
    /// without one: a machine that lost power never says that its connections are gone.
    Duration ping_interval = 200ms;
    int silent_pings_max = 25;
    int silent_pings_late =
        5;  ///< then the peer counts as lost, though the connection may come back
    /// Connections from others at once. For one more the oldest that is no peer's gives way; if
    /// there is none, it is refused.
    /// In a large cluster, the connections of known peers do not count.
    std::size_t accepted_max = 256;
    /// In a large cluster, a connection is pinged this often while its pings are answered.
    Duration sparse_ping_interval = 1s;
    /// In a large cluster, a connection to a peer that is no neighbor closes after this long
    /// unused.
    Duration idle_timeout = 10s;
  };

  /// `members` may include this node: what it tells strangers about itself.
  Transport(runtime::World& world, NodeId self, std::uint64_t cluster_id,
            const std::vector<MemberConfig>& members, Limits limits);
  ~Transport() override;

  /// From now on there is this peer, at this address; one that is known by another is connected
  /// anew. Itself is ignored, but for what it says when it introduces itself.
  void SetPeer(const MemberConfig& member);
  /// Ends all connections with it. Not from inside one of its handlers.
  void RemovePeer(NodeId id);

  /// The nodes of `map` are peers, and connections are sparse from now on. It costs the change
  /// since the last call. A node that has left the map stays a peer until RemovePeer.
  void FollowLargeMap(std::shared_ptr<const placement::ClusterMap> map);
  /// Addresses to try for any peer of a large cluster while no peer has been reached.
  void SetSeeds(std::vector<runtime::Address> seeds) { seeds_ = std::move(seeds); }
  /// The peers to which a node of a large cluster stays connected.
  void SetNeighbors(std::vector<NodeId> neighbors);
  /// Gossip has declared a peer dead, or has withdrawn that.
  void SetDead(NodeId id, bool dead);
  /// Gossip reports that a peer has restarted.
  void NoteRestart(NodeId id) { ReportLost(id); }
  bool sparse() const { return large_map_ != nullptr; }

  /// Connections are TLS from both sides, and only nodes with a certificate of the cluster's
  /// authority are heard. Outlives this; nullptr: plain text. Before Start.
  void SetCredentials(security::Credentials* credentials) { credentials_ = credentials; }
  /// Both ends of each connection prove which node they are (handshake.h). Outlives this; nullptr:
  /// every Hello is believed, as before version 13. Before Start.
  void SetKeys(PeerKeys* keys) { keys_ = keys; }

  /// A node of this cluster that is no peer introduces itself: to become one, or to be refused with
  /// the answer.
  void OnStranger(std::function<Status(const MemberConfig&)> handler) {
    on_stranger_ = std::move(handler);
  }
  /// A call that a machine may make which is no node yet, and does not know the cluster's id:
  /// it names the cluster by `name_id`. `from` is 0, unless it has proved that it is that node.
  void OnGuest(Method method, CallHandler handler) { on_guest_[method] = std::move(handler); }
  void SetNameId(std::uint64_t name_id) { name_id_ = name_id; }
  /// What a node says of itself when it introduces itself.
  struct Manifest {
    std::uint64_t birth = 0;    ///< of its data directory
    std::uint32_t version = 1;  ///< the newest that it knows
  };
  void SetManifest(Manifest manifest) { manifest_ = manifest; }
  /// Judges what others say of themselves before anything else of them is heard; an error refuses
  /// the connection.
  using Acquaintance = std::function<runtime::Task<Status>(NodeId from, Manifest manifest)>;
  void OnIntroduced(Acquaintance handler) { on_introduced_ = std::move(handler); }
  /// A peer does not take this node's connection, and says why.
  void OnRefused(std::function<void(NodeId by, Error why)> handler) {
    on_refused_ = std::move(handler);
  }

  /// Accepts from `listener` and keeps connecting to every peer, until destroyed.
  void Start(std::shared_ptr<runtime::Listener> listener);

  /// Ends every connection and every answer under way. Before the objects that handlers use go.
  void Stop();

  /// Opens a connection of its own, which the peer gives to its handler of `method`. Errors:
  /// kConnectFailed, kConnectionClosed.
  runtime::Task<Result<std::unique_ptr<runtime::Stream>>> OpenStream(NodeId to, Method method);
  using StreamHandler = std::function<void(std::unique_ptr<runtime::Stream>)>;
  void OnStream(Method method, StreamHandler handler) { on_stream_[method] = std::move(handler); }

  void SetFault(NodeId to, LinkFault fault);
  void Heal();
  /// All peers, ascending. Request paths and timers use ActivePeers or StatusOf instead.
  std::vector<PeerStatus> peers() const;
  /// As peers(), but without the nodes of a large cluster's map that are not in use.
  std::vector<PeerStatus> ActivePeers() const;
  std::optional<PeerStatus> StatusOf(NodeId id) const;
  /// Whether there is a connection to the peer or, in a large cluster, no reason to expect that
  /// opening one would fail.
  bool connected(NodeId peer) const override;

 private:
  struct Peer;
  struct Accepted;
  struct Traffic {
    std::uint64_t connects = 0;
    std::uint64_t sent_messages = 0;
    std::uint64_t sent_bytes = 0;
    std::uint64_t received_messages = 0;
    std::uint64_t received_bytes = 0;
    std::uint64_t dropped = 0;  // messages that found the queue full
  };
  friend class ReactorTransport;

  Peer& AddPeer(const MemberConfig& member);
  /// Starts ConnectLoop, unless it is running.
  void Dial(Peer& peer);
  runtime::Task<void> ConnectLoop(Peer* peer);
  /// Runs a new connection until it ends. True if it was closed because it was idle.
  runtime::Task<bool> RunConnection(Peer* peer);
  PeerStatus StatusOf(const Peer& peer) const;
  security::Credentials* CredentialsFor(const Peer& peer) const;
  void NoteUnconnected(Peer& peer, const Error& why);
  runtime::Task<bool> Know(Accepted* connection);
  runtime::Task<void> ReadUntilClosed(Peer* peer);
  runtime::Task<void> Ping(Peer* peer);
  runtime::Task<void> AcceptLoop(std::shared_ptr<runtime::Listener> listener);
  runtime::Task<void> ReadLoop(std::unique_ptr<runtime::Stream> stream);
  runtime::Task<void> HandOver(Accepted* connection, Method method);
  void OnHungUp(const Accepted& connection);
  runtime::Task<void> CloseWhenSilent(Accepted* connection);
  /// Who `frame`, a connection's first, introduces.
  struct Introduction {
    enum class Kind : std::uint8_t { kNobody, kPeer, kGuest, kRefused };
    Kind kind = Kind::kNobody;
    NodeId from;
    Error refusal{};
    Manifest manifest{};
    Method stream{};  ///< of a connection from OpenStream
    runtime::Address address{};
    std::size_t reactor = 0;  // of the peer; 0: its first
  };
  /// Introduced, after the handshake. Reads the handshake's frames through `decoder`.
  runtime::Task<Introduction> Identify(Accepted* connection, net::FrameDecoder* decoder,
                                       net::Frame frame);
  Introduction Introduced(const net::Frame& frame);
  void Welcome(Accepted* connection, const Introduction& who);
  void NoteRefusal(const runtime::Stream& whose, std::string_view why);
  runtime::Task<void> Refuse(Accepted* connection, Error refusal);
  runtime::Task<void> ServeGuest(Accepted* connection, net::FrameDecoder* decoder, NodeId from);
  void OnRefusal(Peer* peer, std::string_view body);
  void OnPong(NodeId from, std::string_view body);
  std::string PongTo(std::string_view ping);
  runtime::Task<void> SendLater(Peer* peer, FrameType type, BufferChain body,
                                std::uint32_t deadline_ms, Duration delay);
  bool Enqueue(NodeId to, FrameType type, const net::FrameBody& body,
               std::uint32_t deadline_ms) override;
  bool EnqueueBulk(NodeId to, BufferChain call, std::uint32_t deadline_ms) override;
  std::size_t QueuedBytes(NodeId to) const override;
  bool IsConnecting(NodeId to) const override;
  bool NoteReceived(NodeId from, std::size_t bytes) override;
  bool Push(Peer& peer, FrameType type, const net::FrameBody& body, std::uint32_t deadline_ms);
  void Tell(MetricSamples& out) const;

  // transport_sparse.cc
  /// Creates the state of a node of the large map if it has none. Null: it is no peer.
  Peer* Activate(NodeId id);
  /// Keeps the connection to a peer of a large cluster open, or opens it.
  void NoteUse(Peer& peer);
  void NoteUse(NodeId id);
  bool IsReachable(const Peer& peer) const;
  bool IsNeighbor(NodeId id) const;
  bool NeedsConnection(const Peer& peer) const;
  bool IsIdle(const Peer& peer) const;
  void OnDialFailed(Peer& peer);
  /// Discards the frames that wait for a connection, and fails the calls to the peer.
  void DropQueued(Peer& peer);
  /// Frees the state of peers that are no longer in use.
  runtime::Task<void> EvictLoop();

  // transport_reactors.cc
  /// Tells the other reactors how a peer stands now.
  void SharePeer(NodeId id);
  void FailBulkCalls(NodeId to);
  /// A connection to a peer for another reactor, introduced already.
  runtime::Task<Result<std::unique_ptr<runtime::MovingStream>>> ConnectReactor(NodeId to,
                                                                               std::size_t reactor);

  const std::uint64_t cluster_id_;
  const Limits limits_;
  security::Credentials* credentials_ = nullptr;
  PeerKeys* keys_ = nullptr;
  MemberConfig self_info_;
  bool started_ = false;
  bool reached_ = false;  // some peer has responded since this node started
  std::map<NodeId, std::unique_ptr<Peer>> peers_;  // in a large cluster, only those in use
  std::shared_ptr<const placement::ClusterMap> large_map_;
  std::vector<runtime::Address> seeds_;
  std::vector<NodeId> neighbors_;  // ascending
  std::set<NodeId> dead_;
  Traffic total_;  // of all peers, once the cluster is large
  std::function<Status(const MemberConfig&)> on_stranger_;
  std::map<Method, CallHandler> on_guest_;
  std::map<Method, StreamHandler> on_stream_;
  Acquaintance on_introduced_;
  std::function<void(NodeId, Error)> on_refused_;
  std::uint64_t name_id_;
  Manifest manifest_;
  std::size_t accepted_ = 0;
  runtime::Newcomers strangers_;  // those of them that are no peer's, or not yet
  LogThrottle refusals_;
  const std::shared_ptr<const Metrics::Source> told_;
  runtime::Scope scope_;  // last: its tasks use everything above
};

}  // namespace coterie::node
