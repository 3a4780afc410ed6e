#pragma once

// The messages of proto/coterie/peer.proto that wrap a body of any size. The generated classes
// would copy that body, so these functions write and read the same bytes around a reference to it.
// A decoder returns views of its input, or nullopt if that is malformed.

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"
#include "node/host/peer_types.h"

namespace coterie::node {

struct CallHead {
  std::uint64_t id = 0;
  Method method{};
  ShardId shard{};
  std::string_view traceparent{};
};
struct DecodedCall : CallHead {
  std::string_view body;
};
BufferChain EncodePeerCall(const CallHead& head, BufferChain body);
std::optional<DecodedCall> DecodePeerCall(std::string_view bytes);

struct DecodedReply {
  std::uint64_t id = 0;
  Result<std::string_view> body;
};
BufferChain EncodePeerReply(std::uint64_t id, BufferChain body);
BufferChain EncodePeerError(std::uint64_t id, const Error& error);
std::optional<DecodedReply> DecodePeerReply(std::string_view bytes);

struct DecodedProposal {
  std::string_view payload;
  Term term;
};
BufferChain EncodeForwardProposal(const Buffer& payload, Term term);
std::optional<DecodedProposal> DecodeForwardProposal(std::string_view bytes);

}  // namespace coterie::node
