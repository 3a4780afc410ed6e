#include "door/cql/framing.h"

#include <lz4.h>
#include <snappy.h>
#include <zlib.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"

namespace coterie::door::cql {
namespace {

constexpr std::size_t kHeaderBytes = 9;
constexpr std::uint8_t kResponseBit = 0x80;
constexpr int kLengthBits = 17;
constexpr std::size_t kPayloadBytesMax = (1u << kLengthBits) - 1;
constexpr Knob kKeptBytesMax("cql_kept_input_bytes", 256u << 10, 64);
/// An idle connection keeps no more.
constexpr std::size_t kIdleInputBytesMax = 4U << 10;
/// A smaller request is buffered before it has a reservation.
constexpr Knob kUnreservedBytesMax("cql_unreserved_input_bytes", 32U << 10, 32);
/// Shorter payloads rarely get smaller.
constexpr Knob kCompressedBytesMin("cql_compressed_bytes", 128);

// A segment's header and both of its checksums are little-endian, unlike the rest of the protocol.
void AppendLittleEndian(std::string& out, std::uint64_t number, std::size_t bytes) {
  for (std::size_t i = 0; i < bytes; ++i) out.push_back(static_cast<char>(number >> 8 * i));
}

std::uint64_t LoadLittleEndian(std::string_view bytes) {
  std::uint64_t number = 0;
  std::memcpy(&number, bytes.data(), bytes.size());
  return number;
}

std::uint32_t Crc24(std::string_view header) {
  std::uint32_t crc = 0x875060;
  for (const char byte : header) {
    crc ^= static_cast<std::uint32_t>(static_cast<std::uint8_t>(byte)) << 16;
    for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ ((crc & 0x800000) != 0 ? 0x1974F0B : 0);
  }
  return crc;
}

std::uint32_t Crc32(std::string_view payload) {
  constexpr unsigned char kSeed[] = {0xFA, 0x2D, 0x55, 0xCA};
  const uLong seeded = crc32(0, kSeed, sizeof kSeed);
  if (payload.empty()) return static_cast<std::uint32_t>(seeded);
  return static_cast<std::uint32_t>(
      crc32_z(seeded, reinterpret_cast<const Bytef*>(payload.data()), payload.size()));
}

std::string Lz4Compress(std::string_view plain) {
  std::string block(LZ4_compressBound(static_cast<int>(plain.size())), '\0');
  block.resize(LZ4_compress_default(plain.data(), block.data(), static_cast<int>(plain.size()),
                                    static_cast<int>(block.size())));
  return block;
}

std::optional<std::string> Lz4Decompress(std::string_view block, std::size_t size) {
  // No block expands more than 255 times, so a wrong length takes no memory.
  if (size > 255 * block.size()) return std::nullopt;
  std::string plain(size, '\0');
  const int made = LZ4_decompress_safe(block.data(), plain.data(), static_cast<int>(block.size()),
                                       static_cast<int>(size));
  return std::cmp_equal(made, size) ? std::optional(std::move(plain)) : std::nullopt;
}

CqlStatus CheckLength(std::size_t length, std::size_t bytes_max) {
  if (length <= bytes_max) return {};
  return Refuse(Code::kInvalid, "Request is too big: length {} exceeds maximum allowed length {}",
                length, bytes_max);
}

CqlStatus CheckHeader(std::uint8_t version, std::uint8_t connection_version, std::int32_t length,
                      std::size_t bytes_max) {
  if (version < kVersionMin || version > kVersionMax) {
    // Drivers look for the first words, and then try a lower version.
    return Refuse(
        Code::kProtocol,
        "Invalid or unsupported protocol version ({}); supported versions are (4/v4, 5/v5)",
        version);
  }
  if (version != connection_version)
    return Refuse(Code::kProtocol, "Invalid message version {} on a connection of version {}",
                  version, connection_version);
  if (length < 0) return Refuse(Code::kProtocol, "Invalid length {} of a message", length);
  return CheckLength(static_cast<std::size_t>(length), bytes_max);
}

CqlResult<std::string> Decompress(Compression compression, std::string_view body,
                                  std::size_t bytes_max) {
  std::size_t size = 0;
  if (compression == Compression::kLz4 && body.size() >= 4) {
    size = static_cast<std::uint32_t>(BodyReader(body).Int());
    COT_TRY(CheckLength(size, bytes_max));
    if (auto plain = Lz4Decompress(body.substr(4), size)) return std::move(*plain);
  } else if (compression == Compression::kSnappy &&
             snappy::GetUncompressedLength(body.data(), body.size(), &size)) {
    COT_TRY(CheckLength(size, bytes_max));
    std::string plain;
    if (snappy::Uncompress(body.data(), body.size(), &plain)) return plain;
  }
  return Refuse(Code::kProtocol, "The message cannot be decompressed");
}

std::string Compress(Compression compression, std::string_view body) {
  std::string compressed;
  if (compression == Compression::kSnappy) {
    snappy::Compress(body.data(), body.size(), &compressed);
    return compressed;
  }
  AppendInt(compressed, std::ssize(body));
  return compressed + Lz4Compress(body);
}

}  // namespace

void Framing::Buffer::Add(std::string_view more) {
  bytes.erase(0, std::exchange(taken, 0));
  bytes += more;
}

void Framing::Buffer::Consume(std::size_t size) {
  taken += size;
  const bool idle = taken == bytes.size() && bytes.capacity() > kIdleInputBytesMax;
  if (taken <= kKeptBytesMax.value() && !idle) return;
  bytes = std::string(rest());
  bytes.shrink_to_fit();
  taken = 0;
}

void Framing::Feed(std::string_view bytes) { input_.Add(bytes); }

void Framing::Start(Compression compression) {
  compression_ = compression;
  started_ = true;
  segmented_ = version_ >= 5;
}

std::size_t Framing::undecided_bytes() const {
  return accepted_ || refusal_ || arriving_bytes_ <= kUnreservedBytesMax.value() ? 0
                                                                                 : arriving_bytes_;
}

void Framing::AcceptArriving() {
  accepted_ = true;
  // The last read or segment can reach into the next request.
  (segmented_ ? payload_ : input_).bytes.reserve(arriving_bytes_ + kPayloadBytesMax);
}

// The response waits for the end of the request, since drivers expect none while they still write.
std::optional<Envelope> Framing::SkipRefused(Buffer& from) {
  const std::size_t skipped = std::min(arriving_bytes_, from.rest().size());
  from.Consume(skipped);
  arriving_bytes_ -= skipped;
  if (arriving_bytes_ > 0) return std::nullopt;
  return Envelope{.stream = stream_, .refusal = std::exchange(refusal_, std::nullopt)};
}

CqlResult<std::optional<Envelope>> Framing::TakeEnvelope(Buffer& from, std::size_t body_bytes_max) {
  if (refusal_) return SkipRefused(from);
  BodyReader in(from.rest());
  const std::uint8_t version = in.Byte();
  Envelope envelope{.flags = in.Byte(),
                    .stream = static_cast<std::int16_t>(in.Short()),
                    .opcode = static_cast<Opcode>(in.Byte())};
  // The header of versions 1 and 2 is one byte shorter.
  if (from.rest().size() < (version < 3 ? kHeaderBytes - 1 : kHeaderBytes)) return std::nullopt;
  stream_ = envelope.stream;
  // A driver of version 3 can read only its own version.
  if (version_ == 0 && version >= 3 && version <= kVersionMax) version_ = version;
  const std::int32_t length = in.Int();
  const auto size = static_cast<std::size_t>(length);
  CqlStatus readable = CheckHeader(version, version_, length, body_bytes_max);
  // Without a length that can be trusted, the next request cannot be found.
  if (!readable && (!started_ || version < 3 || length < 0))
    return std::unexpected(std::move(readable.error()));
  arriving_bytes_ = kHeaderBytes + size;
  if (!readable) {
    refusal_ = std::move(readable.error());
    return SkipRefused(from);
  }
  const std::string_view body = in.Take(size);
  if (!in.ok()) return std::nullopt;
  arriving_bytes_ = 0;
  accepted_ = false;
  if ((envelope.flags & kCompressedFlag) != 0 && !segmented_ &&
      compression_ != Compression::kNone) {
    CqlResult<std::string> plain = Decompress(compression_, body, body_bytes_max);
    if (plain) {
      envelope.body = std::move(*plain);
    } else {
      envelope.refusal = std::move(plain.error());
    }
  } else {
    envelope.body = body;
  }
  from.Consume(kHeaderBytes + size);
  return envelope;
}

CqlResult<bool> Framing::TakeSegment() {
  const bool compressed = compression_ == Compression::kLz4;
  BodyReader in(input_.rest());
  const std::string_view header = in.Take(compressed ? 5 : 3);
  const std::string_view header_crc = in.Take(3);
  if (!in.ok()) return false;
  if (LoadLittleEndian(header_crc) != Crc24(header))
    return Refuse(Code::kProtocol, "CRC mismatch in the header of a segment");
  const std::uint64_t lengths = LoadLittleEndian(header);
  const std::string_view payload = in.Take(lengths & kPayloadBytesMax);
  const std::string_view payload_crc = in.Take(4);
  if (!in.ok()) return false;
  if (LoadLittleEndian(payload_crc) != Crc32(payload))
    return Refuse(Code::kProtocol, "CRC mismatch in the payload of a segment");
  // An uncompressed length of zero means that the payload is stored as it is.
  if (const std::size_t plain_size = compressed ? lengths >> kLengthBits & kPayloadBytesMax : 0;
      plain_size > 0) {
    const std::optional<std::string> plain = Lz4Decompress(payload, plain_size);
    if (!plain) return Refuse(Code::kProtocol, "A segment cannot be decompressed");
    payload_.Add(*plain);
  } else {
    payload_.Add(payload);
  }
  input_.Consume(header.size() + header_crc.size() + payload.size() + payload_crc.size());
  return true;
}

CqlResult<std::optional<Envelope>> Framing::Next(std::size_t body_bytes_max) {
  if (!segmented_) return TakeEnvelope(input_, body_bytes_max);
  for (;;) {
    CqlResult<std::optional<Envelope>> envelope = TakeEnvelope(payload_, body_bytes_max);
    if (!envelope || *envelope || undecided_bytes() > 0) return envelope;
    COT_ASSIGN(const bool took, TakeSegment());
    if (!took) return std::nullopt;
  }
}

void Framing::AppendSegment(std::string& out, std::string_view payload, bool self_contained) const {
  const bool compressed = compression_ == Compression::kLz4;
  const std::string block =
      compressed && payload.size() >= kCompressedBytesMin.value() ? Lz4Compress(payload) : "";
  std::uint64_t lengths = payload.size();
  if (!block.empty() && block.size() < payload.size()) {
    lengths = block.size() | lengths << kLengthBits;
    payload = block;
  }
  lengths |= std::uint64_t{self_contained} << (compressed ? 2 : 1) * kLengthBits;
  const std::size_t start = out.size();
  AppendLittleEndian(out, lengths, compressed ? 5 : 3);
  AppendLittleEndian(out, Crc24(std::string_view(out).substr(start)), 3);
  out += payload;
  PutFixed32(out, Crc32(payload));
}

void Framing::Append(std::string& out, const Envelope& response) const {
  const bool compresses = !segmented_ && compression_ != Compression::kNone &&
                          response.body.size() >= kCompressedBytesMin.value();
  const std::string compressed = compresses ? Compress(compression_, response.body) : "";
  const std::string& body = compresses ? compressed : response.body;
  std::string whole;
  std::string& to = segmented_ ? whole : out;
  to.push_back(static_cast<char>(version() | kResponseBit));
  to.push_back(static_cast<char>(response.flags | (compresses ? kCompressedFlag : 0)));
  AppendInteger(to, response.stream, 2);
  to.push_back(static_cast<char>(response.opcode));
  AppendInt(to, std::ssize(body));
  to += body;
  for (std::size_t at = 0; at < whole.size(); at += kPayloadBytesMax) {
    AppendSegment(out, std::string_view(whole).substr(at, kPayloadBytesMax),
                  whole.size() <= kPayloadBytesMax);
  }
}

}  // namespace coterie::door::cql
