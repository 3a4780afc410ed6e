#include "net/frame.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"

namespace coterie::net {
namespace {

constexpr std::uint8_t kVersion = 1;
// The checksum covers the length before it and all that follows it.
constexpr std::size_t kCrcAt = 4;
constexpr std::size_t kCrcEnd = 8;

constexpr std::size_t kScratchReadBytesMin = 4096;
constexpr std::size_t kReadyFramesKept = 256;

using FrameHeader = std::array<char, kFrameHeaderBytes>;

std::uint32_t ChecksumOf(const FrameHeader& header) {
  const std::string_view bytes(header.data(), header.size());
  return Crc32c(bytes.substr(kCrcEnd), Crc32c(bytes.substr(0, kCrcAt)));
}

void PutFrameHeader(const FrameHead& head, const FrameBody& body, std::string& out) {
  COT_ASSERT(body.size() <= UINT32_MAX);
  FrameHeader header{};
  StoreFixed32(header.data(), static_cast<std::uint32_t>(body.size()));
  header[8] = static_cast<char>(kVersion);
  header[9] = 0;  // flags
  header[10] = static_cast<char>(head.type & 0xff);
  header[11] = static_cast<char>(head.type >> 8);
  StoreFixed64(&header[12], head.epoch.value);
  StoreFixed32(&header[20], head.deadline_ms);
  std::uint32_t crc = ChecksumOf(header);
  if (!body.first.empty()) crc = Crc32c(body.first, crc);
  if (!body.second.empty()) crc = Crc32c(body.second, crc);
  if (body.chain != nullptr) crc = Crc32cOfChain(*body.chain, 0, crc);
  StoreFixed32(&header[kCrcAt], crc);
  out.append(header.data(), header.size());
}

}  // namespace

void FrameBody::AppendTo(BufferChain& out) const {
  if (!first.empty()) out.Append(first);
  if (!second.empty()) out.Append(second);
  if (chain != nullptr) out.Append(*chain);
}

BufferChain FrameBody::ToChain() const {
  BufferChain out;
  AppendTo(out);
  return out;
}

void EncodeFrame(const FrameHead& head, const FrameBody& body, BufferChain& out) {
  std::string& copied = out.inline_bytes();
  if (body.size() < BufferChain::kReferenceBytesMin) {
    copied.reserve(copied.size() + kFrameHeaderBytes + body.size());
  }
  PutFrameHeader(head, body, copied);
  body.AppendTo(out);
}

void EncodeFrame(const FrameHead& head, std::string_view body, std::string& out) {
  out.reserve(out.size() + kFrameHeaderBytes + body.size());
  PutFrameHeader(head, {.first = body}, out);
  out.append(body);
}

std::span<char> FrameDecoder::ReadSpace(std::span<char> scratch) {
  if (body_bytes_ >= kDirectBytesMin) {
    ReserveBody(1);
    return body_.spare().first(std::min(body_.capacity(), body_bytes_) - body_.size());
  }
  // A large frame is likely to follow another, and what arrives with its header must be copied. So
  // reads are short after one, and double while the frames are small.
  const std::size_t missing = body_bytes_ - body_.size();
  return scratch.first(std::min(scratch.size(), missing + kScratchReadBytesMin + small_bytes_));
}

void FrameDecoder::Feed(std::string_view bytes) {
  while (!bytes.empty() && !dead_) {
    if (header_bytes_ < kFrameHeaderBytes) {
      const std::size_t taken =
          bytes.copy(&header_[header_bytes_], kFrameHeaderBytes - header_bytes_);
      bytes.remove_prefix(taken);
      header_bytes_ += taken;
      if (header_bytes_ == kFrameHeaderBytes) BeginBody();
      continue;
    }
    const std::string_view part = bytes.substr(0, body_bytes_ - body_.size());
    bytes.remove_prefix(part.size());
    checksum_ = Crc32c(part, checksum_);
    if (!body_.spare().empty() && part.data() == body_.spare().data()) {
      body_.Commit(part.size());
    } else {
      ReserveBody(part.size());
      body_.Append(part);
    }
    if (body_.size() == body_bytes_) EndFrame();
  }
}

void FrameDecoder::BeginBody() {
  const std::size_t claimed = LoadFixed32(header_.data());
  const auto version = static_cast<std::uint8_t>(header_[8]);
  if (version != kVersion) {  // not even its length can be trusted
    dead_ = Error{ErrorCode::kMalformed, Outcome::kNotApplied,
                  fmt::format("frame of version {}", version)};
  } else if (claimed > body_bytes_max_) {
    dead_ = Error{ErrorCode::kTooLarge, Outcome::kNotApplied,
                  fmt::format("frame of {} bytes, over {}", claimed, body_bytes_max_)};
  } else {
    body_bytes_ = claimed;
    checksum_ = ChecksumOf(header_);
    if (claimed == 0) EndFrame();
  }
}

void FrameDecoder::ReserveBody(std::size_t more) {
  const std::size_t needed = body_.size() + more;
  if (needed > body_.capacity())
    body_.Reserve(std::min(body_bytes_, std::max(allowance_, 2 * needed)));
}

void FrameDecoder::EndFrame() {
  small_bytes_ =
      body_bytes_ >= kDirectBytesMin ? 0 : small_bytes_ + kFrameHeaderBytes + body_bytes_;
  header_bytes_ = body_bytes_ = 0;
  Frame frame;
  frame.body = body_.Freeze();
  if (checksum_ != LoadFixed32(&header_[kCrcAt])) {
    dead_ = Error{ErrorCode::kMalformed, Outcome::kNotApplied, "frame checksum mismatch"};
    return;
  }
  if (header_[9] != 0) return;  // it has a newer version's flags
  frame.type = static_cast<std::uint16_t>(static_cast<std::uint8_t>(header_[10]) |
                                          static_cast<std::uint8_t>(header_[11]) << 8);
  frame.epoch.value = LoadFixed64(&header_[12]);
  frame.deadline_ms = LoadFixed32(&header_[20]);
  ready_bytes_ += frame.body.pinned_bytes();
  ready_.push_back(std::move(frame));
}

Result<std::optional<Frame>> FrameDecoder::Next() {
  if (ready_.empty()) {
    if (dead_) return std::unexpected(*dead_);
    return std::nullopt;
  }
  Frame frame = std::move(ready_[returned_++]);
  ready_bytes_ -= frame.body.pinned_bytes();
  if (returned_ == ready_.size()) {
    returned_ = 0;
    ready_.clear();
    if (ready_.capacity() > kReadyFramesKept) ready_ = std::vector<Frame>();
  }
  return frame;
}

}  // namespace coterie::net
