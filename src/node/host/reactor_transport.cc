#include "node/host/reactor_transport.h"

#include <array>
#include <utility>

#include "node/host/send_queue.h"
#include "node/host/shard_locator.h"
#include "node/host/transport.h"
#include "node/host/transport_connections.h"
#include "resilience/backoff.h"
#include "runtime/moving_stream.h"
#include "runtime/priority.h"

namespace coterie::node {

namespace {
constexpr Duration kLinkConnectTimeout = 3s;
constexpr std::size_t kLinkQueueBytesMax = Transport::Limits{}.queue_bytes_max;
constexpr Duration kLinkIdleTimeout = Transport::Limits{}.idle_timeout;
}  // namespace

struct ReactorTransport::Link {
  Link(runtime::Executor& executor, TransitMemory& memory) : queue(memory), wake(executor) {}
  void Close() {
    lost = true;
    if (stream != nullptr) stream->Close();
    wake.Notify();
  }

  PeerState state;
  std::unique_ptr<runtime::Stream> stream;  // null: frames go through the first reactor
  SendQueue queue;
  runtime::PriorityNotification wake;
  bool lost = false;
  bool answered = false;
  bool closing = false;  // its last frame, kGoodbye, is queued
  Instant last_used{};   // to within kReactorPingInterval; kept only in a large cluster
  Traffic traffic;
  resilience::Backoff backoff{resilience::kBackgroundRetry};
  runtime::Scope scope;  // empty: no connection, and none is being made
};

ReactorTransport::ReactorTransport(runtime::World& world, NodeId self, Transport& first)
    : PeerEndpoint(world, self, Transport::Limits{}.calls_max),
      first_(first),
      metrics_(world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {}

ReactorTransport::~ReactorTransport() { Stop(); }

void ReactorTransport::Stop() {
  StopServing();
  links_.clear();
}

void ReactorTransport::SetPeer(NodeId id, PeerState state) {
  std::unique_ptr<Link>& link = links_[id];
  if (link == nullptr) link = std::make_unique<Link>(world().executor(), transit_memory());
  const bool lost = link->state.connected && !state.connected;
  sparse_ = state.sparse;
  link->state = std::move(state);
  if (!lost) return;
  link->scope.Cancel();
  link->stream.reset();
  link->queue.Clear();
  FailCalls(id);
}

void ReactorTransport::RemovePeer(NodeId id) {
  links_.erase(id);
  FailCalls(id);
}

bool ReactorTransport::connected(NodeId peer) const {
  const auto found = links_.find(peer);
  return found != links_.end() && found->second->state.connected;
}

bool ReactorTransport::NoteReceived(NodeId from, std::size_t bytes) {
  const auto found = links_.find(from);
  if (found == links_.end()) return false;
  Traffic& traffic = CountersOf(*found->second);
  ++traffic.received_messages;
  traffic.received_bytes += bytes;
  NoteUse(from, *found->second);
  return true;
}

// The first reactor's connection must stay open too, because its pings tell whether the peer is
// reachable, and the peer's date.
void ReactorTransport::NoteUse(NodeId peer, Link& link) {
  if (!sparse_) return;
  const Instant now = world().Now();
  if (now - link.last_used < kReactorPingInterval) return;
  link.last_used = now;
  locator()->reactor(0).lane->Post([&first = first_, peer] { first.NoteUse(peer); });
}

ReactorTransport::Traffic& ReactorTransport::CountersOf(Link& link) {
  return sparse_ ? total_ : link.traffic;
}

std::size_t ReactorTransport::QueuedBytes(NodeId to) const {
  const auto found = links_.find(to);
  return found == links_.end() ? 0 : found->second->queue.size();
}

bool ReactorTransport::Enqueue(NodeId to, FrameType type, const net::FrameBody& body,
                               std::uint32_t deadline_ms) {
  const auto found = links_.find(to);
  if (found == links_.end()) return false;
  Link& link = *found->second;
  const std::size_t bytes = body.size();
  if (link.state.connected) NoteUse(to, link);
  if (link.stream != nullptr && !link.lost && !link.closing && !link.state.faulty) {
    Traffic& traffic = CountersOf(link);
    if (link.queue.size() + bytes > kLinkQueueBytesMax) {
      ++traffic.dropped;
      return false;
    }
    ++traffic.sent_messages;
    traffic.sent_bytes += bytes;
    link.queue.Push({.type = static_cast<std::uint16_t>(type), .deadline_ms = deadline_ms}, body);
    link.wake.Notify();
    return true;
  }
  // The first reactor keeps a reply for a peer that has restarted until it is connected.
  if (!link.state.connected && type != FrameType::kReply) return false;
  if (link.state.connected && link.scope.empty()) link.scope.Spawn(Connect(to, &link));
  runtime::Lane& first_lane = *locator()->reactor(0).lane;
  if (first_lane.full()) return false;
  first_lane.Post([&first = first_, to, type, deadline_ms, whole = body.ToChain()] {
    first.Enqueue(to, type, {.chain = &whole}, deadline_ms);
  });
  return true;
}

bool ReactorTransport::EnqueueBulk(NodeId to, BufferChain call, std::uint32_t deadline_ms) {
  if (!connected(to)) return false;
  locator()->reactor(0).lane->Post(
      [&first = first_, to, deadline_ms, call = std::move(call)]() mutable {
        first.EnqueueBulk(to, std::move(call), deadline_ms);
      });
  return true;
}

// The first reactor has the addresses and the credentials, so it connects and hands the stream
// over.
runtime::Task<void> ReactorTransport::Connect(NodeId to, Link* link) {
  const auto moving = co_await locator()->Ask<std::unique_ptr<runtime::MovingStream>>(
      0, world().Now() + kLinkConnectTimeout,
      [&first = first_, to, index = locator()->index()](const Reactor&) {
        return first.ConnectReactor(to, index);
      });
  if (moving) {
    if (auto arrived = (*moving)->Arrive(world())) link->stream = std::move(*arrived);
  }
  if (link->stream != nullptr) {
    link->lost = false;
    link->closing = false;
    co_await WriteUntilClosed(to, link);
    link->stream.reset();
    link->queue.Clear();
    if (link->closing) co_return;
    FailCalls(to);
    ReportLost(to);
  }
  co_await runtime::Sleep(world().executor(), link->backoff.Next());
}

runtime::Task<void> ReactorTransport::WriteUntilClosed(NodeId to, Link* link) {
  runtime::Prioritize(*link->stream);
  runtime::Scope liveness;
  liveness.Spawn(ReadPongs(link));
  liveness.Spawn(Ping(to, link));
  while (!link->lost) {
    if (link->queue.empty()) {
      if (link->closing) co_return;
      co_await link->wake.Wait();
      continue;
    }
    co_await link->wake.Yield();  // all frames of this turn leave in one write
    const Status written = co_await link->stream->WriteChain(link->queue.Take());
    link->queue.Written();
    if (!written) link->lost = true;
  }
}

runtime::Task<void> ReactorTransport::ReadPongs(Link* link) {
  std::array<char, 256> bytes{};
  for (;;) {
    const auto read = co_await link->stream->Read(bytes);
    if (!read || *read == 0) break;
    link->answered = true;
    link->backoff.Reset();
  }
  link->Close();
}

runtime::Task<void> ReactorTransport::Ping(NodeId to, Link* link) {
  for (int silent = 0; silent < kReactorSilentPings; silent = link->answered ? 0 : silent + 1) {
    link->answered = false;
    link->queue.Push({.type = static_cast<std::uint16_t>(FrameType::kPing)}, {});
    link->wake.Notify();
    co_await runtime::Sleep(world().executor(), kReactorPingInterval);
    const bool unused = sparse_ && world().Now() - link->last_used >= kLinkIdleTimeout;
    if (!unused || !link->answered || !link->queue.empty() || HasCalls(to)) continue;
    link->closing = true;
    link->queue.Push({.type = static_cast<std::uint16_t>(FrameType::kGoodbye)}, {});
    link->wake.Notify();
    co_return;
  }
  link->Close();
}

void ReactorTransport::Tell(MetricSamples& out) const {
  const auto add = [&out](std::string_view name, const Traffic& traffic) {
    out.Add(Metric::kPeerSentMessages, traffic.sent_messages, {name});
    out.Add(Metric::kPeerSentBytes, traffic.sent_bytes, {name});
    out.Add(Metric::kPeerReceivedMessages, traffic.received_messages, {name});
    out.Add(Metric::kPeerReceivedBytes, traffic.received_bytes, {name});
    out.Add(Metric::kPeerDroppedMessages, traffic.dropped, {name});
  };
  if (sparse_) return add(kAllPeersLabel, total_);
  for (const auto& [id, link] : links_) add(link->state.name, link->traffic);
}

}  // namespace coterie::node
