// The accepting half: who is let in, and what comes from those who are.

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "coterie/peer.pb.h"
#include "node/host/call_codec.h"
#include "node/host/handshake.h"
#include "node/host/reactors.h"
#include "node/host/transport_connections.h"
#include "resilience/backoff.h"
#include "security/credentials.h"

namespace coterie::node {

namespace {
constexpr Duration kGuestPatience = 4s;  // less than silence may last
constexpr Duration kHandshakePatience = 4s;
constexpr std::size_t kReadBytes = 256u << 10;
constexpr std::size_t kStrangersReadBytes = 4u << 10;  // there may be hundreds that say nothing
// A node of a large cluster may have a connection from each of 2,000 peers.
constexpr std::size_t kSparseReadBytes = std::size_t{1} << 10;
constexpr int kSparseSilenceStep = 5;  // ping intervals between two checks for silence

std::string PongFrame(std::string_view body) {
  std::string frame;
  net::EncodeFrame({.type = static_cast<std::uint16_t>(FrameType::kPong)}, body, frame);
  return frame;
}

std::optional<peer::Hello> HelloIn(const net::Frame& frame) {
  peer::Hello hello;
  const auto type = static_cast<FrameType>(frame.type);
  const bool of_reactor = type == FrameType::kReactorHello;
  if (type != FrameType::kHello && type != FrameType::kBulkHello && !of_reactor) return {};
  if (!hello.ParseFromArray(frame.body.data(), static_cast<int>(frame.body.size()))) return {};
  if (of_reactor != (hello.reactor() != 0) || hello.reactor() >= kReactorIndexes) return {};
  return hello;
}
}  // namespace

runtime::Task<void> Transport::AcceptLoop(std::shared_ptr<runtime::Listener> listener) {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    auto accepted = co_await listener->Accept();
    if (!accepted) {
      if (!world_.connections().MayAcceptAfter(accepted.error(), "peers")) co_return;
      co_await runtime::Sleep(world_.executor(), backoff.Next());
      continue;
    }
    backoff.Reset();
    if (accepted_ >= limits_.accepted_max && !strangers_.SendOldestAway()) {
      NoteRefusal(**accepted, fmt::format("{} are open", accepted_));
      continue;
    }
    scope_.Spawn(ReadLoop(std::move(*accepted)));
    if (credentials_ != nullptr) co_await credentials_->Turn();
  }
}

void Transport::NoteRefusal(const runtime::Stream& whose, std::string_view why) {
  const auto more = refusals_.Admit(world_.Now(), std::string(why));
  if (!more) return;
  world_.log().Warn("node", "refused a connection from {}: {}{}", ToText(whose.peer()), why, *more);
}

runtime::Task<void> Transport::CloseWhenSilent(Accepted* connection) {
  for (int silent = 0; silent < limits_.silent_pings_max;) {
    connection->heard = false;
    const int intervals = sparse() ? kSparseSilenceStep : 1;
    co_await runtime::Sleep(world_.executor(), limits_.ping_interval * intervals);
    silent = connection->heard ? 0 : silent + intervals;
  }
  connection->stream->Close();
}

/// Whether who has connected may speak.
runtime::Task<bool> Transport::Know(Accepted* connection) {
  const Instant deadline = world_.Now() + kHandshakePatience;
  const Result<bool> known = co_await credentials_->Accept(
      &connection->stream, {.name = "peers", .nodes = true}, deadline);
  if (!known && known.error().code == ErrorCode::kNeedsTls) {
    co_await Refuse(connection, {kPlainTextRefused, Outcome::kNotApplied,
                                 "Nodes of this cluster speak TLS: setting `certs`."});
  }
  connection->heard = true;
  co_return known.has_value();
}

runtime::Task<Transport::Introduction> Transport::Identify(Accepted* connection,
                                                           net::FrameDecoder* decoder,
                                                           net::Frame frame) {
  const std::optional<peer::Hello> hello = HelloIn(frame);
  if (!hello) co_return Introduction();
  const bool guest = hello->from() == 0 && hello->to() == 0;
  const bool for_this_node = guest
                                 ? hello->cluster_id() == name_id_
                                 : hello->cluster_id() == cluster_id_ && hello->to() == self_.value;
  if (keys_ == nullptr || !for_this_node) co_return Introduced(frame);
  // This comes first, since Introduced makes a peer of a node that it does not know. Nothing counts
  // as heard meanwhile, so CloseWhenSilent limits the time.
  auto proved = co_await Challenge(keys_, &connection->stream, decoder, std::string(frame.body));
  if (!proved)
    co_return Introduction{.kind = Introduction::Kind::kRefused, .refusal = proved.error()};
  Introduction who = Introduced(frame);
  if (guest) who.from = *proved;
  co_return who;
}

Transport::Introduction Transport::Introduced(const net::Frame& frame) {
  using Kind = Introduction::Kind;
  const peer::Hello hello = HelloIn(frame).value_or(peer::Hello());
  const NodeId from(hello.from());
  if (from == NodeId() && hello.to() == 0) {
    if (hello.cluster_id() == name_id_ && !on_guest_.empty()) return {.kind = Kind::kGuest};
    return {.kind = Kind::kRefused, .refusal = {ErrorCode::kWrongCluster}};
  }
  if (hello.cluster_id() != cluster_id_ || hello.to() != self_.value || from == self_) return {};
  const auto address = runtime::ParseAddress(hello.address());
  const Manifest manifest{hello.birth(), std::max(1U, hello.version())};
  if (Activate(from) != nullptr) {
    const auto told = address.value_or(runtime::Address{});
    return {.kind = Kind::kPeer,
            .from = from,
            .manifest = manifest,
            .stream = static_cast<Method>(hello.method()),
            .address = told,
            .reactor = hello.reactor()};
  }
  if (from == NodeId() || !on_stranger_ || !address) return {};
  const MemberConfig stranger{.id = from, .name = hello.name(), .peer = *address};
  Status known = on_stranger_(stranger);
  if (!known) return {.kind = Kind::kRefused, .from = from, .refusal = std::move(known.error())};
  SetPeer(stranger);
  return {.kind = Kind::kPeer,
          .from = from,
          .manifest = manifest,
          .stream = static_cast<Method>(hello.method()),
          .address = *address,
          .reactor = hello.reactor()};
}

void Transport::Welcome(Accepted* connection, const Introduction& who) {
  connection->from = who.from;
  Peer& peer = *peers_.at(who.from);
  peer.version = who.manifest.version;
  if (who.address.port != 0) peer.told = who.address;
  // It made a new one, so it has given the one before up.
  Accepted* before =
      std::exchange(connection->bulk ? peer.accepted_bulk : peer.accepted, connection);
  if (before != nullptr) before->stream->Close();
  // Each peer has a descriptor reserved for it, so that it never crowds out a main connection.
  if (connection->bulk) connection->Uncount();
  if (!connection->bulk) runtime::Prioritize(*connection->stream);
}

runtime::Task<void> Transport::Refuse(Accepted* connection, Error refusal) {
  peer::Refusal message;
  message.set_error(static_cast<std::uint32_t>(refusal.code));
  message.set_message(refusal.message);
  std::string bytes;
  net::EncodeFrame({.type = static_cast<std::uint16_t>(FrameType::kRefusal)},
                   message.SerializeAsString(), bytes);
  auto written = co_await connection->stream->Write(std::move(bytes));
  if (!written) co_return;
  connection->stream->ShutdownWrite();
  // Until it hangs up, or is silent: closing at once could take the message back.
  char rest[1024];
  for (std::size_t taken = 0; taken < kReadBytes;) {
    auto read = co_await connection->stream->Read(rest);
    if (!read || *read == 0) co_return;
    taken += *read;
  }
}

runtime::Task<void> Transport::ServeGuest(Accepted* connection, net::FrameDecoder* decoder,
                                          NodeId from) {
  char bytes[4096];
  for (;;) {
    auto next = decoder->Next();
    if (!next) co_return;
    if (*next) {
      const auto call = DecodePeerCall((*next)->body);
      if ((*next)->type != static_cast<std::uint16_t>(FrameType::kCall) || !call) co_return;
      const auto handler = on_guest_.find(call->method);
      if (handler == on_guest_.end()) co_return;
      const Instant deadline = world_.Now() + kGuestPatience;
      std::string request(call->body);
      auto answer = co_await handler->second(from, std::move(request), deadline);
      const BufferChain reply = answer ? EncodePeerReply(call->id, BufferChain(std::move(*answer)))
                                       : EncodePeerError(call->id, answer.error());
      BufferChain out;
      net::EncodeFrame({.type = static_cast<std::uint16_t>(FrameType::kReply)}, {.chain = &reply},
                       out);
      auto written = co_await connection->stream->WriteChain(std::move(out));
      if (!written) co_return;
      connection->stream->ShutdownWrite();
      (void)co_await connection->stream->Read(bytes);
      co_return;
    }
    auto read = co_await connection->stream->Read(bytes);
    if (!read || *read == 0) co_return;
    connection->heard = true;
    decoder->Feed(std::string_view(bytes, *read));
  }
}

std::string Transport::PongTo(std::string_view ping) {
  peer::Ping asked;
  if (!asked.ParseFromArray(ping.data(), static_cast<int>(ping.size()))) return {};
  const clock::ClusterDate::Told told = world_.date().Tell(world_.BootNow(), world_.WallNow());
  peer::Pong pong;
  pong.set_sent_ns(asked.sent_ns());
  pong.set_wall_ns(told.wall_ns);
  pong.set_date_ns(told.date_ns);
  pong.set_clocks(told.clocks);
  return pong.SerializeAsString();
}

// Its last words may come after our own connection to it is lost, and would be taken for a sign of
// life.
void Transport::OnHungUp(const Accepted& connection) {
  const auto peer = peers_.find(connection.from);
  const bool newest = peer != peers_.end() && peer->second->accepted == &connection;
  if (newest) ReportLost(connection.from);
}

runtime::Task<void> Transport::ReadLoop(std::unique_ptr<runtime::Stream> stream) {
  Accepted connection(*this, std::move(stream));
  connection.watch.Spawn(CloseWhenSilent(&connection));
  if (credentials_ != nullptr) {
    const bool known = co_await Know(&connection);
    if (!known) co_return;
  }
  net::FrameDecoder decoder;
  std::vector<char> buffer(sparse() ? kSparseReadBytes : kStrangersReadBytes);
  TransitMemory::Held received(transit_memory());
  for (;;) {
    const std::span<char> space = decoder.ReadSpace(buffer);
    auto read = co_await connection.stream->Read(space);
    if (!read || *read == 0) co_return OnHungUp(connection);
    connection.heard = true;
    decoder.Feed(std::string_view(space.data(), *read));
    received.Resize(decoder.buffer_bytes());
    if (connection.from != NodeId()) GrowIfFilled(buffer, *read, kReadBytes);
    for (;;) {
      auto next = decoder.Next();
      if (!next) {
        if (connection.from == NodeId())
          co_return NoteRefusal(*connection.stream, Describe(next.error()));
        world_.log().Warn("node", "peer {}: {}", ToText(connection.stream->peer()),
                          Describe(next.error()));
        co_return;
      }
      if (!*next) break;
      net::Frame frame = std::move(**next);
      const auto type = static_cast<FrameType>(frame.type);
      if (connection.from == NodeId()) {
        connection.bulk = type == FrameType::kBulkHello;
        Introduction who = co_await Identify(&connection, &decoder, std::move(frame));
        if (who.kind == Introduction::Kind::kPeer) {
          connection.stranger.Leave();
          decoder.TrustSender();
          if (sparse()) connection.Uncount();
          Status known = Ok();
          if (on_introduced_) known = co_await on_introduced_(who.from, who.manifest);
          if (known && Activate(who.from) == nullptr) co_return;  // removed meanwhile
          if (known && who.stream != Method()) co_return co_await HandOver(&connection, who.stream);
          if (known && who.reactor != 0)
            co_return DealConnection(who.from, who.reactor, &connection.stream, std::move(decoder));
          if (known) {
            Welcome(&connection, who);
            if (!sparse()) buffer.resize(kReadBytes);
            continue;
          }
          who.kind = Introduction::Kind::kRefused;
          who.refusal = std::move(known.error());
        }
        if (who.refusal.code == ErrorCode::kConnectionClosed) co_return;  // during the handshake
        const bool guest = who.kind == Introduction::Kind::kGuest;
        if (guest) co_return co_await ServeGuest(&connection, &decoder, who.from);
        const bool polite = who.kind == Introduction::Kind::kRefused;
        NoteRefusal(*connection.stream,
                    polite ? Describe(who.refusal) : InfoOf(ErrorCode::kWrongCluster).cause);
        if (polite) co_await Refuse(&connection, std::move(who.refusal));
        co_return;
      }
      if (type == FrameType::kPing) {
        auto written = co_await connection.stream->Write(PongFrame(PongTo(frame.body)));
        if (!written) co_return;
        continue;
      }
      if (type == FrameType::kGoodbye) co_return;
      OnFrame(connection.from, frame);
    }
  }
}

}  // namespace coterie::node
