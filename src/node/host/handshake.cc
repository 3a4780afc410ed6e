#include "node/host/handshake.h"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "coterie/peer.pb.h"
#include "node/host/peer_keys.h"
#include "node/host/revocable_stream.h"
#include "node/host/transport_connections.h"
#include "runtime/sync.h"
#include "security/signing.h"

namespace coterie::node {
namespace {

using StreamPtr = std::unique_ptr<runtime::Stream>;

constexpr Duration kGreetTimeout = 4s;
constexpr std::size_t kNonceBytes = 32;
constexpr std::size_t kHandshakeReadBytes = 1024;
constexpr std::size_t kGreetFrameBytesMax = std::size_t{1} << 20U;
// A frame begins with the low byte of its length.
static_assert(kNonceBytes != '+', "A challenge must differ from the byte of Transport::HandOver.");

std::string HandshakeFrame(FrameType type, std::string_view body) {
  std::string frame;
  net::EncodeFrame({.type = static_cast<std::uint16_t>(type)}, body, frame);
  return frame;
}

bool HasType(const net::Frame& frame, FrameType type) {
  return frame.type == static_cast<std::uint16_t>(type);
}

/// `side` keeps one end's proof from passing as the other's.
std::string Transcript(std::string_view side, std::string_view challenge, std::string_view hello) {
  return fmt::format("coterie handshake {} {} {}{}", side, challenge.size(), challenge, hello);
}

/// `or_byte`: the one byte of Transport::HandOver counts as a frame of type 0.
runtime::Task<Result<net::Frame>> ReadHandshakeFrame(runtime::Stream* stream,
                                                     net::FrameDecoder* decoder, bool or_byte) {
  std::array<char, kHandshakeReadBytes> bytes{};
  for (;;) {
    COT_CO_ASSIGN(auto frame, decoder->Next());
    if (frame) co_return std::move(*frame);
    COT_CO_ASSIGN(const std::size_t count, co_await stream->Read(bytes));
    if (count == 0) co_return Fail(ErrorCode::kConnectionClosed);
    const std::string_view read(bytes.data(), count);
    if (std::exchange(or_byte, false) && read == "+") co_return net::Frame();
    decoder->Feed(read);
  }
}

/// `expected` 0: any node.
Result<peer::Proof> ParseProof(const net::Frame& frame, std::string_view transcript,
                               std::uint64_t expected) {
  peer::Proof proof;
  const bool valid = HasType(frame, FrameType::kProof) &&
                     proof.ParseFromString(std::string(frame.body)) && proof.node() != 0 &&
                     (expected == 0 || proof.node() == expected) &&
                     security::IsSignedBy(proof.public_key(), transcript, proof.signature());
  if (!valid) return Fail(ErrorCode::kNodeKeyRefused, "The peer's proof of its key is not valid.");
  return proof;
}

peer::Proof UnprovedClaim(std::uint64_t node) {
  peer::Proof claim;
  claim.set_node(node);
  return claim;
}

// The transport ends its own connections with a removed node, but not those that it hands over.
Status AcceptClaim(PeerKeys& keys, const peer::Hello& hello, peer::Proof claim, StreamPtr& stream) {
  COT_TRY(keys.Check(claim));
  const bool handed_over = hello.method() != 0;
  if (keys.IsConfirmed(claim) && !handed_over) return Ok();
  PeerKeys::Revoked revoked = keys.Watch(std::move(claim), /*ends_at_removal=*/handed_over);
  stream = std::make_unique<RevocableStream>(std::move(stream), std::move(revoked));
  return Ok();
}

/// This refusal precedes the handshake, and is harmless if it is forged.
bool AsksForTls(const net::Frame& frame) {
  peer::Refusal refusal;
  return HasType(frame, FrameType::kRefusal) && refusal.ParseFromString(std::string(frame.body)) &&
         refusal.error() == static_cast<std::uint32_t>(kPlainTextRefused);
}

runtime::Task<Result<std::optional<net::Frame>>> GreetWithKeys(PeerKeys* keys, StreamPtr* stream,
                                                               Greeting greeting) {
  peer::Hello hello;
  hello.ParseFromString(greeting.hello);
  hello.set_nonce(keys->NewNonce(kNonceBytes));
  const std::string body = hello.SerializeAsString();
  // An earlier release responds to such a Hello at once, and would pass a probe to the handler.
  const bool handed_over = hello.method() != 0;
  std::string probe = std::move(greeting.guest_call);
  if (probe.empty() && !handed_over) probe = HandshakeFrame(FrameType::kPing, {});
  COT_CO_TRY(co_await (*stream)->Write(HandshakeFrame(greeting.type, body) + probe));

  net::FrameDecoder decoder(kGreetFrameBytesMax);
  COT_CO_ASSIGN(net::Frame first,
                co_await ReadHandshakeFrame(stream->get(), &decoder, handed_over));
  if (!HasType(first, FrameType::kChallenge)) {
    if (AsksForTls(first)) co_return std::move(first);
    COT_CO_TRY(AcceptClaim(*keys, hello, UnprovedClaim(hello.to()), *stream));
    co_return std::move(first);
  }
  COT_CO_ASSIGN(const net::Frame second,
                co_await ReadHandshakeFrame(stream->get(), &decoder, /*or_byte=*/false));
  COT_CO_ASSIGN(peer::Proof theirs,
                ParseProof(second, Transcript("acceptor", first.body, body), hello.to()));
  COT_CO_TRY(AcceptClaim(*keys, hello, std::move(theirs), *stream));
  const std::string ours = keys->Prove(Transcript("dialer", first.body, body)).SerializeAsString();
  COT_CO_TRY(co_await (*stream)->Write(HandshakeFrame(FrameType::kProof, ours)));
  co_return std::nullopt;
}

}  // namespace

runtime::Task<Result<std::optional<net::Frame>>> Greet(runtime::World* world, PeerKeys* keys,
                                                       StreamPtr* stream, Greeting greeting) {
  if (keys == nullptr) {
    COT_CO_TRY(co_await (*stream)->Write(HandshakeFrame(greeting.type, greeting.hello)));
    co_return std::nullopt;
  }
  auto greeted = co_await runtime::WithDeadline(world->executor(),
                                                GreetWithKeys(keys, stream, std::move(greeting)),
                                                world->Now() + kGreetTimeout);
  if (!greeted) co_return Fail(ErrorCode::kTimedOut, "the handshake with the other node");
  // kRemovedNode is about the other node here, and must not pass for a refusal of this one.
  if (!*greeted && greeted->error().code == ErrorCode::kRemovedNode) {
    co_return Fail(ErrorCode::kNodeKeyRefused, "The peer was removed from the cluster.");
  }
  co_return std::move(*greeted);
}

runtime::Task<Result<NodeId>> Challenge(PeerKeys* keys, StreamPtr* stream,
                                        net::FrameDecoder* decoder, std::string hello_body) {
  peer::Hello hello;
  if (!hello.ParseFromString(hello_body)) co_return Fail(ErrorCode::kMalformed);
  if (hello.nonce().empty()) {
    if (hello.from() == 0) co_return NodeId();
    COT_CO_TRY(AcceptClaim(*keys, hello, UnprovedClaim(hello.from()), *stream));
    co_return NodeId(hello.from());
  }
  const std::string nonce = keys->NewNonce(kNonceBytes);
  const peer::Proof ours = keys->Prove(Transcript("acceptor", nonce, hello_body));
  COT_CO_TRY(
      co_await (*stream)->Write(HandshakeFrame(FrameType::kChallenge, nonce) +
                                HandshakeFrame(FrameType::kProof, ours.SerializeAsString())));
  COT_CO_ASSIGN(net::Frame frame,
                co_await ReadHandshakeFrame(stream->get(), decoder, /*or_byte=*/false));
  if (!HasType(frame, FrameType::kProof)) {  // it is the probe
    COT_CO_ASSIGN(frame, co_await ReadHandshakeFrame(stream->get(), decoder, /*or_byte=*/false));
  }
  COT_CO_ASSIGN(peer::Proof theirs,
                ParseProof(frame, Transcript("dialer", nonce, hello_body), hello.from()));
  const NodeId node(theirs.node());
  COT_CO_TRY(AcceptClaim(*keys, hello, std::move(theirs), *stream));
  co_return node;
}

}  // namespace coterie::node
