#include "node/host/call_codec.h"

#include <array>
#include <string>
#include <utility>

#include "base/coding.h"
#include "coterie/peer.pb.h"

namespace coterie::node {
namespace {

enum class WireType : std::uint8_t { kVarint = 0, kFixed64 = 1, kBytes = 2, kFixed32 = 5 };
constexpr std::uint64_t kWireTypes = 8;
// Enough for the tags, numbers and lengths of any of these messages.
constexpr std::size_t kEnvelopeBytes = 48;

/// Like proto3, omits a field whose number or length is 0.
void PutWireField(BufferChain& out, int field, WireType type, std::uint64_t value) {
  if (value == 0) return;
  PutVarint(out.inline_bytes(),
            (static_cast<std::uint64_t>(field) * kWireTypes) + std::to_underlying(type));
  PutVarint(out.inline_bytes(), value);
}

template <class Bytes>
void PutWireBytes(BufferChain& out, int field, const Bytes& bytes) {
  PutWireField(out, field, WireType::kBytes, bytes.size());
  out.Append(bytes);
}

/// An empty chain that takes `body` and the fields around it with one allocation and no large copy.
BufferChain EnvelopeFor(BufferChain& body) {
  if (body.inline_bytes().size() >= BufferChain::kReferenceBytesMin) body.ShareInlineBytes();
  BufferChain out;
  out.inline_bytes().reserve(kEnvelopeBytes + body.inline_bytes().size());
  return out;
}

/// The last value of each field, by its number.
struct WireFields {
  static constexpr std::size_t kCount = 6;
  std::array<std::uint64_t, kCount> numbers{};
  std::array<std::string_view, kCount> bytes{};
};

/// Skips the fields of newer versions.
bool ReadWireFields(std::string_view in, WireFields& fields) {
  while (!in.empty()) {
    const auto tag = GetVarint(in);
    if (!tag || *tag < kWireTypes || *tag > UINT32_MAX) return false;
    const std::uint64_t field = *tag / kWireTypes;
    const auto type = static_cast<WireType>(*tag % kWireTypes);
    if (type == WireType::kVarint) {
      const auto number = GetVarint(in);
      if (!number) return false;
      if (field < WireFields::kCount) fields.numbers[field] = *number;
    } else if (type == WireType::kBytes) {
      const auto bytes = GetLengthPrefixed(in);
      if (!bytes) return false;
      if (field < WireFields::kCount) fields.bytes[field] = *bytes;
    } else if (type == WireType::kFixed64) {
      if (!GetFixed64(in)) return false;
    } else if (type != WireType::kFixed32 || !GetFixed32(in)) {
      return false;
    }
  }
  return true;
}

}  // namespace

BufferChain EncodePeerCall(const CallHead& head, BufferChain body) {
  BufferChain out = EnvelopeFor(body);
  PutWireField(out, peer::Call::kIdFieldNumber, WireType::kVarint, head.id);
  PutWireField(out, peer::Call::kMethodFieldNumber, WireType::kVarint,
               std::to_underlying(head.method));
  PutWireField(out, peer::Call::kShardFieldNumber, WireType::kVarint, head.shard.value);
  PutWireBytes(out, peer::Call::kBodyFieldNumber, body);
  PutWireBytes(out, peer::Call::kTraceparentFieldNumber, head.traceparent);
  return out;
}

std::optional<DecodedCall> DecodePeerCall(std::string_view bytes) {
  WireFields fields;
  if (!ReadWireFields(bytes, fields)) return std::nullopt;
  return DecodedCall{{.id = fields.numbers[peer::Call::kIdFieldNumber],
                      .method = static_cast<Method>(fields.numbers[peer::Call::kMethodFieldNumber]),
                      .shard = ShardId(fields.numbers[peer::Call::kShardFieldNumber]),
                      .traceparent = fields.bytes[peer::Call::kTraceparentFieldNumber]},
                     fields.bytes[peer::Call::kBodyFieldNumber]};
}

BufferChain EncodePeerReply(std::uint64_t id, BufferChain body) {
  BufferChain out = EnvelopeFor(body);
  PutWireField(out, peer::Reply::kIdFieldNumber, WireType::kVarint, id);
  PutWireBytes(out, peer::Reply::kBodyFieldNumber, body);
  return out;
}

BufferChain EncodePeerError(std::uint64_t id, const Error& error) {
  peer::Reply reply;
  reply.set_id(id);
  reply.set_error(static_cast<std::uint32_t>(error.code));
  reply.set_outcome_unknown(error.outcome == Outcome::kUnknown);
  reply.set_message(error.message);
  return BufferChain(reply.SerializeAsString());
}

std::optional<DecodedReply> DecodePeerReply(std::string_view bytes) {
  WireFields fields;
  if (!ReadWireFields(bytes, fields)) return std::nullopt;
  const std::uint64_t id = fields.numbers[peer::Reply::kIdFieldNumber];
  const auto code = static_cast<std::uint32_t>(fields.numbers[peer::Reply::kErrorFieldNumber]);
  if (code == 0) return DecodedReply{id, fields.bytes[peer::Reply::kBodyFieldNumber]};
  const bool unknown = fields.numbers[peer::Reply::kOutcomeUnknownFieldNumber] != 0;
  Error error{static_cast<ErrorCode>(code), unknown ? Outcome::kUnknown : Outcome::kNotApplied,
              std::string(fields.bytes[peer::Reply::kMessageFieldNumber])};
  return DecodedReply{id, std::unexpected(std::move(error))};
}

BufferChain EncodeForwardProposal(const Buffer& payload, Term term) {
  BufferChain out;
  if (payload.size() < BufferChain::kReferenceBytesMin) {
    out.inline_bytes().reserve(kEnvelopeBytes + payload.size());
  }
  PutWireBytes(out, peer::ForwardProposal::kCommandFieldNumber, payload);
  PutWireField(out, peer::ForwardProposal::kTermFieldNumber, WireType::kVarint, term.value);
  return out;
}

std::optional<DecodedProposal> DecodeForwardProposal(std::string_view bytes) {
  WireFields fields;
  if (!ReadWireFields(bytes, fields)) return std::nullopt;
  return DecodedProposal{fields.bytes[peer::ForwardProposal::kCommandFieldNumber],
                         Term(fields.numbers[peer::ForwardProposal::kTermFieldNumber])};
}

}  // namespace coterie::node
