#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "door/cql/wire.h"

namespace coterie::door::cql {

inline constexpr std::uint8_t kVersionMin = 4;
inline constexpr std::uint8_t kVersionMax = 5;
/// Of a message's body, also after decompression.
inline constexpr std::size_t kBodyBytesMax = 16u << 20;

enum class Opcode : std::uint8_t {
  kError = 0x00,
  kStartup = 0x01,
  kReady = 0x02,
  kAuthenticate = 0x03,
  kOptions = 0x05,
  kSupported = 0x06,
  kQuery = 0x07,
  kResult = 0x08,
  kPrepare = 0x09,
  kExecute = 0x0A,
  kRegister = 0x0B,
  kEvent = 0x0C,
  kBatch = 0x0D,
  kAuthResponse = 0x0F,
  kAuthSuccess = 0x10,
};

// The flags of an envelope.
inline constexpr std::uint8_t kCompressedFlag = 1;
inline constexpr std::uint8_t kTracingFlag = 2;
inline constexpr std::uint8_t kPayloadFlag = 4;
inline constexpr std::uint8_t kWarningsFlag = 8;

struct Envelope {
  std::uint8_t flags = 0;
  std::int16_t stream = 0;
  Opcode opcode = Opcode::kError;
  std::string body{};
  /// Of a request that cannot be read: its response. Its body is dropped.
  std::optional<CqlError> refusal{};
};

enum class Compression : std::uint8_t { kNone, kLz4, kSnappy };

/// Between the bytes of a connection and its envelopes: version 5's segments, and compression. It
/// does no I/O, and is total on any input.
class Framing {
 public:
  void Feed(std::string_view bytes);
  /// nullopt: more bytes are needed. After an error the connection must end.
  CqlResult<std::optional<Envelope>> Next(std::size_t body_bytes_max);
  /// The size of a large request that has begun to arrive, or 0. Unless it is 0, the caller must
  /// accept or refuse that request before it feeds more.
  std::size_t undecided_bytes() const;
  void AcceptArriving();
  /// Drops the request. Next returns it with this refusal once all of it has passed.
  void RefuseArriving(CqlError refusal) { refusal_ = std::move(refusal); }
  void Append(std::string& out, const Envelope& response) const;

  /// Takes effect after the response to STARTUP.
  void Start(Compression compression);
  /// That of the first envelope.
  std::uint8_t version() const { return version_ == 0 ? kVersionMax : version_; }
  /// Of the last envelope whose header has arrived.
  std::int16_t stream() const { return stream_; }

 private:
  struct Buffer {
    std::string bytes;
    std::size_t taken = 0;
    std::string_view rest() const { return std::string_view(bytes).substr(taken); }
    void Add(std::string_view more);
    /// Frees the memory of a large message.
    void Consume(std::size_t size);
  };

  CqlResult<std::optional<Envelope>> TakeEnvelope(Buffer& from, std::size_t body_bytes_max);
  /// nullopt: more bytes of the refused request will come.
  std::optional<Envelope> SkipRefused(Buffer& from);
  /// False: more bytes are needed.
  CqlResult<bool> TakeSegment();
  void AppendSegment(std::string& out, std::string_view payload, bool self_contained) const;

  Buffer input_;
  Buffer payload_;  // of segments
  std::uint8_t version_ = 0;
  std::int16_t stream_ = 0;
  Compression compression_ = Compression::kNone;
  bool started_ = false;
  bool segmented_ = false;
  std::size_t arriving_bytes_ = 0;  // of the incomplete envelope at the front, less what is skipped
  std::optional<CqlError> refusal_;  // of that envelope
  bool accepted_ = false;            // likewise
};

}  // namespace coterie::door::cql
