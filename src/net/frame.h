#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/ids.h"
#include "base/status.h"

namespace coterie::net {

/// One message between nodes. On the wire, little-endian: u32 body length, u32 CRC32C of all that
/// follows it and of the length, u8 version (1), u8 flags (0), u16 type, u64 epoch, u32 deadline in
/// ms from sending (0: none), then the protobuf body.
struct FrameHead {
  std::uint16_t type = 0;
  Epoch epoch;
  std::uint32_t deadline_ms = 0;
};
struct Frame : FrameHead {
  Buffer body;
};

inline constexpr std::size_t kFrameHeaderBytes = 24;

/// The body of a frame to send: these parts in order. It owns none of them.
struct FrameBody {
  std::string_view first{};
  std::string_view second{};
  const BufferChain* chain = nullptr;

  std::size_t size() const {
    return first.size() + second.size() + (chain == nullptr ? 0 : chain->size());
  }
  /// Both copy the views, and share the references of the chain.
  void AppendTo(BufferChain& out) const;
  BufferChain ToChain() const;
};

/// Appends the encoded frame to `out`.
void EncodeFrame(const FrameHead& head, const FrameBody& body, BufferChain& out);
void EncodeFrame(const FrameHead& head, std::string_view body, std::string& out);

/// Cuts a byte stream into frames. Each body has a buffer of its own. Whatever length a frame
/// claims, its buffer is about twice the bytes that have arrived at most, or a fixed allowance.
class FrameDecoder {
 public:
  static constexpr std::size_t kAllowanceBytes = 4096;
  static constexpr std::size_t kTrustedAllowanceBytes = std::size_t{4} << 20;
  /// From this size on, a body is worth reads of its own.
  static constexpr std::size_t kDirectBytesMin = std::size_t{64} << 10;

  explicit FrameDecoder(std::size_t body_bytes_max = 64u << 20) : body_bytes_max_(body_bytes_max) {}

  /// The sender is a known peer, and gets the larger allowance.
  void TrustSender() { allowance_ = kTrustedAllowanceBytes; }
  /// Where to read the next bytes: into a large body, so that Feed need not copy them, or else into
  /// the start of `scratch`. Valid until Feed. Requires: `scratch` is not empty.
  std::span<char> ReadSpace(std::span<char> scratch);
  /// `bytes` are the start of the last ReadSpace, or lie outside the decoder.
  void Feed(std::string_view bytes);
  /// The next whole frame, nullopt if more bytes are needed. Errors (the stream is dead, every
  /// later call answers the same): kMalformed (checksum, version), kTooLarge. A frame with
  /// flags is a newer version's, and passed over.
  Result<std::optional<Frame>> Next();
  /// The memory of the bodies that Next has not returned yet.
  std::size_t buffer_bytes() const { return body_.capacity() + ready_bytes_; }

 private:
  void BeginBody();
  void ReserveBody(std::size_t more);
  void EndFrame();

  std::size_t body_bytes_max_;
  std::size_t allowance_ = kAllowanceBytes;
  std::array<char, kFrameHeaderBytes> header_{};
  std::size_t header_bytes_ = 0;  // received so far
  std::size_t body_bytes_ = 0;    // as the header claims; 0 until it is whole
  MutableBuffer body_;
  std::uint32_t checksum_ = 0;   // of the frame so far
  std::size_t small_bytes_ = 0;  // of the frames since the last large one
  std::vector<Frame> ready_;
  std::size_t returned_ = 0;  // of ready_
  std::size_t ready_bytes_ = 0;
  std::optional<Error> dead_;  // follows ready_
};

}  // namespace coterie::net
