#pragma once

// How both ends of a connection to the peer port prove which node they are:
//
//   dialer:    Hello with a nonce, and a probe
//   acceptor:  Challenge with a nonce, and Proof
//   dialer:    Proof
//
// Each Proof signs the Hello and the challenge. A release before version 13 ignores the nonce and
// responds to the probe, so the dialer needs no knowledge of the other side's version. Whether a
// peer may do without a proof is up to PeerKeys::Check.
//
// The handshake does not protect the bytes that follow it. That takes TLS.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/status.h"
#include "net/frame.h"
#include "node/host/peer_types.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

class PeerKeys;

/// The beginning of a connection that this node has opened.
struct Greeting {
  FrameType type = FrameType::kHello;
  std::string hello;         ///< a peer::Hello
  std::string guest_call{};  ///< an encoded frame, which is the probe of a guest
};

/// Sends the Hello, and does the dialer's part unless `keys` is null. Returns nullopt if the
/// connection is ready. Otherwise it returns what the other side has sent in place of a challenge:
/// a refusal, its response to the probe, or a frame of type 0 for the one byte of
/// Transport::HandOver. `*stream` may be replaced by one that ends when a later map contradicts the
/// peer. Errors: kNodeKeyRefused, kTimedOut, kMalformed, and those of the stream.
runtime::Task<Result<std::optional<net::Frame>>> Greet(runtime::World* world, PeerKeys* keys,
                                                       std::unique_ptr<runtime::Stream>* stream,
                                                       Greeting greeting);

inline bool IsRefusal(const std::optional<net::Frame>& reply) {
  return reply && reply->type == static_cast<std::uint16_t>(FrameType::kRefusal);
}

/// The acceptor's part, for a connection that began with `hello_body`. Returns the node that the
/// peer may speak as; 0: it is a guest that has proved nothing. `*stream` may be replaced as by
/// Greet. The caller limits the time. Errors: kNodeKeyRefused, kRemovedNode, kMalformed, and those
/// of the stream.
runtime::Task<Result<NodeId>> Challenge(PeerKeys* keys, std::unique_ptr<runtime::Stream>* stream,
                                        net::FrameDecoder* decoder, std::string hello_body);

}  // namespace coterie::node
