#include "node/host/transport.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "coterie/peer.pb.h"
#include "node/host/mutants.h"
#include "node/host/transport_connections.h"
#include "resilience/backoff.h"
#include "security/credentials.h"

namespace coterie::node {

namespace {
constexpr Duration kConnectTimeout = 1s;
// After so many failures in a row, other addresses than the known ones are tried too.
constexpr std::size_t kFailuresBeforeGuessing = 5;
}  // namespace

Transport::Transport(runtime::World& world, NodeId self, std::uint64_t cluster_id,
                     const std::vector<MemberConfig>& members, Limits limits)
    : PeerEndpoint(world, self, limits.calls_max),
      cluster_id_(cluster_id),
      limits_(limits),
      name_id_(cluster_id),
      told_(world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {
  self_info_.id = self;
  for (const MemberConfig& member : members) SetPeer(member);
  for (auto& [id, peer] : peers_) peer->configured = peer->member.peer;
}

// The map changes only with a majority. If a majority has moved, the nodes must find each other
// by what they were started with, and by what they tell each other.
std::vector<runtime::Address> Transport::Peer::Addresses(bool guess) const {
  std::vector<runtime::Address> all = {member.peer};
  const auto add = [&all](const runtime::Address& address) {
    if (std::ranges::find(all, address) == all.end()) all.push_back(address);
  };
  if (told) {
    add(*told);
  } else if (configured) {
    add(*configured);
  }
  if (guess) std::ranges::for_each(guesses, add);
  return all;
}

void Transport::SetPeer(const MemberConfig& member) {
  if (member.id == self_) {
    self_info_ = member;
    return;
  }
  auto& peer = peers_[member.id];
  if (peer == nullptr) {
    world_.date().Expect(member.id);
    peer = std::make_unique<Peer>(world_.executor(), transit_memory(), member);
    SharePeer(member.id);
    if (started_) peer->loop.Spawn(ConnectLoop(peer.get()));
    return;
  }
  const bool moved = peer->member.peer != member.peer;
  if (moved && !started_) peer->guesses.push_back(peer->member.peer);
  peer->member = member;
  if (!moved || peer->stream == nullptr) return;
  peer->lost = true;
  peer->stream->Close();
  peer->wake.NotifyAll();
}

void Transport::RemovePeer(NodeId id) {
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  const std::unique_ptr<Peer> peer = std::move(found->second);
  peers_.erase(found);
  world_.date().Forget(id);
  peer->loop.Cancel();
  peer->reader.Cancel();
  peer->stream.reset();
  peer->bulk.reset();
  if (peer->accepted != nullptr) peer->accepted->stream->Close();
  if (peer->accepted_bulk != nullptr) peer->accepted_bulk->stream->Close();
  FailCalls(id);
  SharePeer(id);
  ReportLost(id);
}

Transport::~Transport() { Stop(); }

void Transport::Stop() {
  scope_.Cancel();
  StopServing();
  for (auto& [id, peer] : peers_) {
    peer->loop.Cancel();
    peer->reader.Cancel();
    peer->stream.reset();
    peer->bulk.reset();
  }
}

void Transport::Start(std::shared_ptr<runtime::Listener> listener) {
  started_ = true;
  for (const auto& [id, peer] : peers_) SharePeer(id);
  scope_.Spawn(AcceptLoop(std::move(listener)));
  world_.date().Begin(world_.BootNow());
  for (auto& [id, peer] : peers_) {
    // A new node whose connection was waiting has just become a peer, and has its loop already.
    if (peer->loop.empty()) peer->loop.Spawn(ConnectLoop(peer.get()));
  }
}

runtime::Task<void> Transport::ConnectLoop(Peer* peer) {
  resilience::Backoff backoff(resilience::kPeerRetry);
  const auto reached = [](const auto& one) { return one.second->reached; };
  for (std::size_t turn = 0, failures = 0;; ++failures) {
    const std::vector<runtime::Address> addresses = peer->Addresses(
        failures >= kFailuresBeforeGuessing && std::ranges::none_of(peers_, reached));
    const runtime::Address to = addresses[turn % addresses.size()];
    auto connected =
        co_await security::Connect(&world_, to, kConnectTimeout, CredentialsFor(*peer));
    if (!connected) {
      ++turn;
      NoteUnconnected(*peer, connected.error());
      co_await runtime::Sleep(world_.executor(), backoff.Next());
      continue;
    }
    peer::Hello hello;
    hello.set_cluster_id(cluster_id_);
    hello.set_from(self_.value);
    hello.set_to(peer->member.id.value);
    hello.set_name(self_info_.name);
    hello.set_address(ToText(self_info_.peer));
    hello.set_birth(manifest_.birth);
    if (manifest_.version > 1) hello.set_version(manifest_.version);
    peer->stream = std::move(*connected);
    ++peer->connects;
    peer->lost = false;
    peer->refused = false;
    peer->spoke = false;
    peer->queue.PushFront({.type = static_cast<std::uint16_t>(FrameType::kHello)},
                          hello.SerializeAsString());
    peer->bulk_options = {
        .address = to, .credentials = CredentialsFor(*peer), .hello = hello.SerializeAsString()};
    SharePeer(peer->member.id);
    peer->reader.Spawn(ReadUntilClosed(peer));
    peer->reader.Spawn(Ping(peer));
    while (!peer->lost) {
      if (peer->queue.empty()) {
        co_await peer->wake.Wait();
        continue;
      }
      // Everything queued in this turn leaves in one write.
      co_await runtime::Yield(world_.executor());
      auto written = co_await peer->stream->Write(peer->queue.Take());
      peer->queue.Written();
      if (!written) peer->lost = true;
    }
    peer->reader.Cancel();
    peer->stream.reset();
    peer->bulk.reset();
    peer->queue.Clear();
    FailCalls(peer->member.id);
    SharePeer(peer->member.id);
    ReportLost(peer->member.id);
    // A proxy takes connections for a machine that is gone, too, and ends them at once.
    if (peer->spoke) {
      backoff.Reset();
      failures = 0;
    }
    if (!peer->spoke || peer->refused) ++turn;
    // Both nodes log each refusal, which usually lasts until an operator acts.
    const Duration pause =
        peer->refused ? resilience::kBackgroundRetry.max_backoff : backoff.Next();
    co_await runtime::Sleep(world_.executor(), pause);
  }
}

/// Where TLS is optional, each peer is spoken to as it wants it.
security::Credentials* Transport::CredentialsFor(const Peer& peer) const {
  const bool plain = credentials_ == nullptr || (credentials_->optional() && !peer.takes_tls);
  return plain ? nullptr : credentials_;
}

void Transport::NoteUnconnected(Peer& peer, const Error& why) {
  peer.takes_tls = false;  // it may have gone back
  if (why.code != ErrorCode::kUntrusted || why.message == peer.distrust) return;
  peer.distrust = why.message;
  world_.log().Warn("node", "no connection to node {}: {}", peer.member.id.value, Describe(why));
}

runtime::Task<void> Transport::ReadUntilClosed(Peer* peer) {
  net::FrameDecoder decoder;
  char bytes[256];
  for (;;) {
    auto read = co_await peer->stream->Read(bytes);
    if (!read && read.error().code == ErrorCode::kUntrusted) {
      NoteUnconnected(*peer, read.error());
      peer->refused = true;  // it has said so before it heard anything
    }
    if (!read || *read == 0) break;
    peer->answered = peer->spoke = peer->reached = true;
    peer->distrust.clear();
    decoder.Feed(std::string_view(bytes, *read));
    for (auto next = decoder.Next(); next && *next; next = decoder.Next()) {
      if ((*next)->type == static_cast<std::uint16_t>(FrameType::kRefusal)) {
        OnRefusal(peer, (*next)->body);
      }
      if ((*next)->type == static_cast<std::uint16_t>(FrameType::kPong)) {
        OnPong(peer->member.id, (*next)->body);
      }
    }
  }
  peer->lost = true;
  peer->wake.NotifyAll();
}

void Transport::OnRefusal(Peer* peer, std::string_view body) {
  peer::Refusal refusal;
  if (!refusal.ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
  const bool wants_tls = refusal.error() == static_cast<std::uint32_t>(kPlainTextRefused);
  if (wants_tls && credentials_ != nullptr && CredentialsFor(*peer) == nullptr) {
    peer->takes_tls = true;
    return;
  }
  peer->refused = true;
  Error why{static_cast<ErrorCode>(refusal.error()), Outcome::kNotApplied, refusal.message()};
  world_.log().Error("node", "node {} refuses this one: {}", peer->member.id.value, Describe(why));
  if (on_refused_) on_refused_(peer->member.id, std::move(why));
}

void Transport::OnPong(NodeId from, std::string_view body) {
  peer::Pong pong;
  const bool whole = pong.ParseFromArray(body.data(), static_cast<int>(body.size()));
  if (!whole || pong.wall_ns() == 0 || COT_NODE_MUTANT(kOwnClock)) return;
  const Instant now = world_.BootNow();
  const Instant sent(Duration(static_cast<std::int64_t>(pong.sent_ns())));
  world_.date().Hear(
      from, {.wall_ns = pong.wall_ns(), .date_ns = pong.date_ns(), .clocks = pong.clocks()},
      now - sent, now);
}

// Counts pings, not time: a process that was held up must not blame the other for it. Injected
// faults do not touch pings: they are of what the nodes say, not of the connection.
runtime::Task<void> Transport::Ping(Peer* peer) {
  int silent = 0;
  while (!peer->lost) {
    peer->answered = false;
    peer::Ping ping;
    ping.set_sent_ns(static_cast<std::uint64_t>(world_.BootNow().time_since_epoch().count()));
    peer->queue.Push({.type = static_cast<std::uint16_t>(FrameType::kPing)},
                     ping.SerializeAsString());
    peer->wake.NotifyAll();
    co_await runtime::Sleep(world_.executor(), limits_.ping_interval);
    silent = peer->answered ? 0 : silent + 1;
    if (silent == limits_.silent_pings_late) ReportLost(peer->member.id);
    if (silent < limits_.silent_pings_max) continue;
    world_.log().Warn("node", "node {} gives no sign of life: connecting anew",
                      peer->member.id.value);
    peer->lost = true;
    peer->stream->Close();  // also ends a write that the other does not take
    peer->wake.NotifyAll();
  }
}

bool Transport::NoteReceived(NodeId from, std::size_t bytes) {
  const auto known = peers_.find(from);
  if (known == peers_.end()) return false;  // removed while this was on its way
  Peer& peer = *known->second;
  peer.heard = true;
  peer.last_heard = world_.Now();
  ++peer.received.messages;
  peer.received.bytes += bytes;
  return true;
}

std::size_t Transport::QueuedBytes(NodeId to) const {
  const auto found = peers_.find(to);
  return found == peers_.end() ? 0 : found->second->queue.size();
}

bool Transport::Enqueue(NodeId to, FrameType type, std::string_view body, std::uint32_t deadline_ms,
                        std::string_view rest) {
  const auto found = peers_.find(to);
  if (found == peers_.end()) return false;
  Peer& peer = *found->second;
  // Who was started again asks before this node is connected to it: the answer waits for that.
  const bool waits =
      type == FrameType::kReply && peer.stream == nullptr && peer.accepted != nullptr;
  if (!waits && (peer.stream == nullptr || peer.lost)) return false;
  if (peer.fault.cut) return true;  // as the network would: it looks sent
  if (peer.fault.delay > Duration::zero()) {
    std::string whole(body);
    whole += rest;
    peer.loop.Spawn(SendLater(&peer, type, std::move(whole), deadline_ms, peer.fault.delay));
    return true;
  }
  return Push(peer, type, body, deadline_ms, rest);
}

bool Transport::Push(Peer& peer, FrameType type, std::string_view body, std::uint32_t deadline_ms,
                     std::string_view rest) {
  const std::size_t bytes = body.size() + rest.size();
  if (peer.queue.size() + bytes > limits_.queue_bytes_max) {
    ++peer.dropped;
    return false;
  }
  ++peer.sent.messages;
  peer.sent.bytes += bytes;
  peer.queue.Push({.type = static_cast<std::uint16_t>(type), .deadline_ms = deadline_ms}, body,
                  rest);
  peer.wake.NotifyAll();
  return true;
}

runtime::Task<void> Transport::SendLater(Peer* peer, FrameType type, std::string body,
                                         std::uint32_t deadline_ms, Duration delay) {
  co_await runtime::Sleep(world_.executor(), delay);
  if (peer->stream != nullptr && !peer->lost && !peer->fault.cut)
    Push(*peer, type, body, deadline_ms);
}

void Transport::Tell(MetricSamples& out) const {
  for (const auto& [id, peer] : peers_) {
    const std::string_view name = peer->member.name;
    out.Add(Metric::kPeerConnected, connected(id) ? 1 : 0, {name});
    out.Add(Metric::kPeerConnects, peer->connects, {name});
    out.Add(Metric::kPeerSentMessages, peer->sent.messages, {name});
    out.Add(Metric::kPeerSentBytes, peer->sent.bytes, {name});
    out.Add(Metric::kPeerReceivedMessages, peer->received.messages, {name});
    out.Add(Metric::kPeerReceivedBytes, peer->received.bytes, {name});
    out.Add(Metric::kPeerDroppedMessages, peer->dropped, {name});
  }
}

void Transport::SetFault(NodeId to, LinkFault fault) {
  const auto found = peers_.find(to);
  if (found == peers_.end()) return;
  found->second->fault = fault;
  SharePeer(to);
  // Where nothing is said, nothing is missed: a real cut would have ended the connection.
  if (fault.cut) ReportLost(to);
}

void Transport::Heal() {
  for (auto& [id, peer] : peers_) {
    peer->fault = {};
    SharePeer(id);
  }
}

std::vector<PeerStatus> Transport::peers() const {
  std::vector<PeerStatus> all;
  for (const auto& [id, peer] : peers_) {
    all.push_back({.id = id,
                   .name = peer->member.name,
                   .connected = peer->stream != nullptr && !peer->lost,
                   .silent_for = peer->heard ? world_.Now() - peer->last_heard : Duration::max(),
                   .fault = peer->fault,
                   .version = peer->accepted == nullptr ? 0 : peer->version,
                   .refused = peer->refused});
  }
  return all;
}

bool Transport::connected(NodeId peer) const {
  const auto found = peers_.find(peer);
  return found != peers_.end() && found->second->stream != nullptr && !found->second->lost;
}

}  // namespace coterie::node
