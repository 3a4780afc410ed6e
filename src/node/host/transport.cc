#include "node/host/transport.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "coterie/peer.pb.h"
#include "node/host/handshake.h"
#include "node/host/mutants.h"
#include "node/host/transport_connections.h"
#include "placement/cluster_map.h"
#include "resilience/backoff.h"
#include "security/credentials.h"

namespace coterie::node {

namespace {
constexpr Duration kConnectTimeout = 1s;
// After so many failures in a row, other addresses than the known ones are tried too.
constexpr std::size_t kFailuresBeforeGuessing = 5;

bool IsDistrust(const Error& error) {
  return error.code == ErrorCode::kUntrusted || error.code == ErrorCode::kNodeKeyRefused;
}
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

std::string Transport::Peer::Hello(const Transport& owner) const {
  peer::Hello hello;
  hello.set_cluster_id(owner.cluster_id_);
  hello.set_from(owner.self_.value);
  hello.set_to(member.id.value);
  hello.set_name(owner.self_info_.name);
  hello.set_address(ToText(owner.self_info_.peer));
  hello.set_birth(owner.manifest_.birth);
  hello.set_version(owner.manifest_.version);
  return hello.SerializeAsString();
}

Transport::Peer& Transport::AddPeer(const MemberConfig& member) {
  auto& peer = peers_[member.id];
  peer = std::make_unique<Peer>(world_.executor(), transit_memory(), member);
  peer->guesses = seeds_;
  if (!sparse()) world_.date().Expect(member.id);
  return *peer;
}

void Transport::SetPeer(const MemberConfig& member) {
  if (member.id == self_) {
    self_info_ = member;
    return;
  }
  const auto found = peers_.find(member.id);
  if (found == peers_.end()) {
    Peer& added = AddPeer(member);
    SharePeer(member.id);
    if (NeedsConnection(added)) Dial(added);
    return;
  }
  Peer* const peer = found->second.get();
  const bool moved = peer->member.peer != member.peer;
  if (moved && !started_) peer->guesses.push_back(peer->member.peer);
  peer->member = member;
  if (!moved || peer->stream == nullptr) return;
  peer->lost = true;
  peer->stream->Close();
  peer->wake.Notify();
}

void Transport::RemovePeer(NodeId id) {
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  const std::unique_ptr<Peer> peer = std::move(found->second);
  peers_.erase(found);
  dead_.erase(id);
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
  started_ = false;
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
  if (sparse()) {
    for (const auto& [id, info] : large_map_->nodes) SharePeer(id);
    scope_.Spawn(EvictLoop());
  }
  scope_.Spawn(AcceptLoop(std::move(listener)));
  world_.date().Begin(world_.BootNow());
  for (auto& [id, peer] : peers_) {
    if (NeedsConnection(*peer)) Dial(*peer);
  }
}

void Transport::Dial(Peer& peer) {
  if (!started_ || std::exchange(peer.dialing, true)) return;
  world_.date().Expect(peer.member.id);
  peer.loop.Spawn(ConnectLoop(&peer));
}

runtime::Task<Transport::Peer::Attempt> Transport::Peer::Connect(Transport* owner,
                                                                 runtime::Address to) {
  BulkConnection::Options options{.address = to,
                                  .credentials = owner->CredentialsFor(*this),
                                  .keys = owner->keys_,
                                  .hello = Hello(*owner)};
  runtime::World* const world = &owner->world_;
  auto opened = co_await security::Connect(world, to, kConnectTimeout, options.credentials);
  if (!opened) {
    ++address_index;
    owner->NoteUnconnected(*this, opened.error());
    co_return Attempt::kFailed;
  }
  Greeting greeting{.hello = options.hello};
  const auto reply = co_await Greet(world, options.keys, &*opened, std::move(greeting));
  refused = !reply && IsDistrust(reply.error());
  if (!reply) {
    owner->NoteUnconnected(*this, reply.error());
  } else if (IsRefusal(*reply)) {
    owner->OnRefusal(this, (*reply)->body);
  } else {
    stream = std::move(*opened);
    bulk_options = std::move(options);
    co_return Attempt::kOpened;
  }
  // A peer that asks for TLS is at the right address.
  if (!reply || refused) ++address_index;
  co_return refused ? Attempt::kRefused : Attempt::kFailed;
}

runtime::Task<void> Transport::ConnectLoop(Peer* peer) {
  // Connecting may fail at once, and the sender of the first frame must have returned by then.
  if (sparse()) co_await runtime::Yield(world_.executor());
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (std::size_t failures = 0; NeedsConnection(*peer); ++failures) {
    const std::vector<runtime::Address> addresses =
        peer->Addresses(failures >= kFailuresBeforeGuessing && !reached_);
    const runtime::Address to = addresses[peer->address_index % addresses.size()];
    const Peer::Attempt attempt = co_await peer->Connect(this, to);
    if (attempt != Peer::Attempt::kOpened) {
      OnDialFailed(*peer);
      const bool refused = attempt == Peer::Attempt::kRefused;
      const Duration pause = refused ? resilience::kBackgroundRetry.max_backoff : backoff.Next();
      co_await runtime::Sleep(world_.executor(), pause);
      continue;
    }
    const bool idle = co_await RunConnection(peer);
    // A proxy takes connections for a machine that is gone, too, and ends them at once.
    if (peer->spoke) {
      backoff.Reset();
      failures = 0;
    }
    if (idle) continue;
    if (!peer->spoke || peer->refused) ++peer->address_index;
    // Both nodes log each refusal, which usually lasts until an operator acts.
    const Duration pause =
        peer->refused ? resilience::kBackgroundRetry.max_backoff : backoff.Next();
    co_await runtime::Sleep(world_.executor(), pause);
  }
  peer->dialing = false;
  peer->failed = false;
  world_.date().Forget(peer->member.id);
  SharePeer(peer->member.id);
}

runtime::Task<bool> Transport::RunConnection(Peer* peer) {
  const NodeId id = peer->member.id;
  ++peer->CountersIn(*this).connects;
  peer->lost = false;
  peer->failed = false;
  peer->refused = false;
  peer->spoke = false;
  peer->pings_unanswered = 0;
  runtime::Prioritize(*peer->stream);
  MarkCallsSent(id);
  SharePeer(id);
  peer->reader.Spawn(ReadUntilClosed(peer));
  peer->reader.Spawn(Ping(peer));
  while (!peer->lost && !IsIdle(*peer)) {
    if (peer->queue.empty()) {
      co_await peer->wake.Wait();
      continue;
    }
    // Everything queued in this turn leaves in one write.
    co_await peer->wake.Yield();
    auto written = co_await peer->stream->WriteChain(peer->queue.Take());
    peer->queue.Written();
    if (!written) peer->lost = true;
  }
  peer->reader.Cancel();
  // Frames that are queued from now on wait for the next connection.
  std::unique_ptr<runtime::Stream> stream = std::move(peer->stream);
  peer->bulk.reset();
  if (!peer->lost) {
    SharePeer(id);
    std::string goodbye;
    net::EncodeFrame({.type = static_cast<std::uint16_t>(FrameType::kGoodbye)}, {}, goodbye);
    (void)co_await stream->Write(std::move(goodbye));
    co_return true;
  }
  stream.reset();
  peer->failed = true;
  DropQueued(*peer);
  SharePeer(id);
  ReportLost(id);
  co_return false;
}

/// Where TLS is optional, each peer is spoken to as it wants it.
security::Credentials* Transport::CredentialsFor(const Peer& peer) const {
  const bool plain = credentials_ == nullptr || (credentials_->optional() && !peer.takes_tls);
  return plain ? nullptr : credentials_;
}

void Transport::NoteUnconnected(Peer& peer, const Error& why) {
  peer.takes_tls = false;  // it may have gone back
  if (!IsDistrust(why) || why.message == peer.distrust) return;
  peer.distrust = why.message;
  world_.log().Warn("node", "no connection to node {}: {}", peer.member.id.value, Describe(why));
}

runtime::Task<void> Transport::ReadUntilClosed(Peer* peer) {
  net::FrameDecoder decoder;
  char bytes[256];
  for (;;) {
    auto read = co_await peer->stream->Read(bytes);
    if (!read && IsDistrust(read.error())) {
      NoteUnconnected(*peer, read.error());
      peer->refused = true;  // it has said so before it heard anything
    }
    if (!read || *read == 0) break;
    peer->answered = peer->spoke = reached_ = true;
    peer->distrust.clear();
    decoder.Feed(std::string_view(bytes, *read));
    for (auto next = decoder.Next(); next && *next; next = decoder.Next()) {
      if ((*next)->type == static_cast<std::uint16_t>(FrameType::kRefusal)) {
        OnRefusal(peer, (*next)->body);
      }
      if ((*next)->type == static_cast<std::uint16_t>(FrameType::kPong)) {
        OnPong(peer->member.id, (*next)->body);
        if (peer->pings_unanswered > 0) --peer->pings_unanswered;
        if (IsIdle(*peer)) peer->wake.Notify();
      }
    }
  }
  peer->lost = true;
  peer->wake.Notify();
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
                     {.first = ping.SerializeAsString()});
    ++peer->pings_unanswered;
    peer->wake.Notify();
    const bool slow = sparse() && silent == 0;
    co_await runtime::Sleep(world_.executor(),
                            slow ? limits_.sparse_ping_interval : limits_.ping_interval);
    silent = peer->answered ? 0 : silent + 1;
    if (silent == limits_.silent_pings_late) ReportLost(peer->member.id);
    if (silent < limits_.silent_pings_max) continue;
    world_.log().Warn("node", "node {} gives no sign of life: connecting anew",
                      peer->member.id.value);
    peer->lost = true;
    peer->stream->Close();  // also ends a write that the other does not take
    peer->wake.Notify();
  }
}

bool Transport::NoteReceived(NodeId from, std::size_t bytes) {
  Peer* const peer = Activate(from);
  if (peer == nullptr) return false;  // removed while this was on its way
  peer->heard = true;
  peer->last_heard = world_.Now();
  Traffic& traffic = peer->CountersIn(*this);
  ++traffic.received_messages;
  traffic.received_bytes += bytes;
  // A response usually follows, and its handler may need the peer's date, which only pings tell.
  NoteUse(*peer);
  return true;
}

std::size_t Transport::QueuedBytes(NodeId to) const {
  const auto found = peers_.find(to);
  return found == peers_.end() ? 0 : found->second->queue.size();
}

bool Transport::Enqueue(NodeId to, FrameType type, const net::FrameBody& body,
                        std::uint32_t deadline_ms) {
  Peer* const found = Activate(to);
  if (found == nullptr) return false;
  Peer& peer = *found;
  // Who was started again asks before this node is connected to it: the answer waits for that.
  const bool waits =
      type == FrameType::kReply && peer.stream == nullptr && peer.accepted != nullptr;
  if (waits) {
    NoteUse(peer);
  } else if (!peer.Acquire(*this)) {
    return false;
  }
  if (peer.fault.cut) return true;  // as the network would: it looks sent
  if (peer.fault.delay > Duration::zero()) {
    peer.loop.Spawn(SendLater(&peer, type, body.ToChain(), deadline_ms, peer.fault.delay));
    return true;
  }
  return Push(peer, type, body, deadline_ms);
}

bool Transport::Push(Peer& peer, FrameType type, const net::FrameBody& body,
                     std::uint32_t deadline_ms) {
  const std::size_t bytes = body.size();
  Traffic& traffic = peer.CountersIn(*this);
  if (peer.queue.size() + bytes > limits_.queue_bytes_max) {
    ++traffic.dropped;
    return false;
  }
  ++traffic.sent_messages;
  traffic.sent_bytes += bytes;
  peer.queue.Push({.type = static_cast<std::uint16_t>(type), .deadline_ms = deadline_ms}, body);
  peer.wake.Notify();
  return true;
}

runtime::Task<void> Transport::SendLater(Peer* peer, FrameType type, BufferChain body,
                                         std::uint32_t deadline_ms, Duration delay) {
  co_await runtime::Sleep(world_.executor(), delay);
  if (!peer->fault.cut && peer->Acquire(*this)) Push(*peer, type, {.chain = &body}, deadline_ms);
}

void Transport::Tell(MetricSamples& out) const {
  const auto add = [&out](std::string_view name, const Traffic& traffic) {
    out.Add(Metric::kPeerConnects, traffic.connects, {name});
    out.Add(Metric::kPeerSentMessages, traffic.sent_messages, {name});
    out.Add(Metric::kPeerSentBytes, traffic.sent_bytes, {name});
    out.Add(Metric::kPeerReceivedMessages, traffic.received_messages, {name});
    out.Add(Metric::kPeerReceivedBytes, traffic.received_bytes, {name});
    out.Add(Metric::kPeerDroppedMessages, traffic.dropped, {name});
  };
  for (const auto& [id, peer] : peers_) {
    const std::string_view name = peer->member.name;
    out.Add(Metric::kPeerConnected, IsReachable(*peer) ? 1 : 0, {name});
    if (!sparse()) add(name, peer->traffic);
  }
  if (sparse()) add(kAllPeersLabel, total_);
  const auto is_open = [](const auto& entry) { return entry.second->stream != nullptr; };
  out.Add(Metric::kPeerOpenConnections,
          static_cast<double>(std::ranges::count_if(peers_, is_open)));
}

void Transport::SetFault(NodeId to, LinkFault fault) {
  Peer* const peer = Activate(to);
  if (peer == nullptr) return;
  peer->fault = fault;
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

PeerStatus Transport::StatusOf(const Peer& peer) const {
  return {.id = peer.member.id,
          .name = peer.member.name,
          .connected = IsReachable(peer),
          .silent_for = peer.heard ? world_.Now() - peer.last_heard : Duration::max(),
          .fault = peer.fault,
          .version = peer.accepted == nullptr ? 0 : peer.version,
          .refused = peer.refused,
          .alive_by_gossip = sparse() && !dead_.contains(peer.member.id)};
}

std::optional<PeerStatus> Transport::StatusOf(NodeId id) const {
  if (const auto found = peers_.find(id); found != peers_.end()) return StatusOf(*found->second);
  if (!sparse() || id == self_) return std::nullopt;
  const auto info = large_map_->nodes.find(id);
  if (info == large_map_->nodes.end()) return std::nullopt;
  const bool alive = !dead_.contains(id);
  return PeerStatus{.id = id,
                    .name = info->second.name,
                    .connected = alive,
                    .silent_for = Duration::max(),
                    .fault = {},
                    .alive_by_gossip = alive};
}

std::vector<PeerStatus> Transport::ActivePeers() const {
  std::vector<PeerStatus> active;
  active.reserve(peers_.size());
  for (const auto& [id, peer] : peers_) active.push_back(StatusOf(*peer));
  return active;
}

std::vector<PeerStatus> Transport::peers() const {
  std::vector<PeerStatus> all = ActivePeers();
  if (!sparse()) return all;
  for (const auto& [id, info] : large_map_->nodes) {
    if (peers_.contains(id)) continue;
    if (auto status = StatusOf(id)) all.push_back(std::move(*status));
  }
  std::ranges::sort(all, {}, &PeerStatus::id);
  return all;
}

bool Transport::connected(NodeId peer) const {
  if (const auto found = peers_.find(peer); found != peers_.end())
    return IsReachable(*found->second);
  return sparse() && peer != self_ && !dead_.contains(peer) && large_map_->nodes.contains(peer);
}

}  // namespace coterie::node
