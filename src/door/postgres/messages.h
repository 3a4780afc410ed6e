#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "base/byte_reader.h"

namespace coterie::door::postgres {

/// What begins a start-up packet: a version, or a request that stands in its place [PG15 §55.7].
inline constexpr std::int32_t kVersion3 = 3 << 16;
inline constexpr std::int32_t kCancelRequest = 1234 << 16 | 5678;
inline constexpr std::int32_t kSslRequest = 1234 << 16 | 5679;
inline constexpr std::int32_t kGssRequest = 1234 << 16 | 5680;

template <class Int>
Int LoadBigEndian(const char* from) {
  Int value;
  std::memcpy(&value, from, sizeof value);
  return std::byteswap(value);
}
template <class Int>
void AppendBigEndian(std::string& out, Int value) {
  value = std::byteswap(value);
  out.append(reinterpret_cast<const char*>(&value), sizeof value);
}

/// A message as it came: of the type's letter and what follows its length.
struct Message {
  char type = 0;
  std::string_view body{};
  bool too_large = false;  ///< it was passed over: the body is missing
  bool refused = false;    ///< the same, for lack of memory
};

/// Takes the fields of a message one after another. What is missing reads as 0 or "", and problem()
/// tells of it.
class FieldReader : private ByteReader {
 public:
  using ByteReader::Byte;
  using ByteReader::ByteReader;

  std::uint16_t Int16() { return static_cast<std::uint16_t>(BigEndian(2)); }
  std::int32_t Int32() { return static_cast<std::int32_t>(BigEndian(4)); }
  /// Up to a zero byte.
  std::string_view Text() {
    if (!ok()) return {};
    const std::string_view text = TakeUntilZero();
    unterminated_ = !ok();
    return text;
  }
  std::string_view Bytes(std::size_t count) { return Take(count); }
  std::size_t left() const { return rest().size(); }
  bool missed() const { return !ok(); }
  /// "": every field was there, and nothing is behind them. Else what PostgreSQL says.
  std::string_view problem() const {
    if (ok()) return Finished() ? "" : "invalid message format";
    return unterminated_ ? "invalid string in message" : "insufficient data left in message";
  }

 private:
  bool unterminated_ = false;
};

/// Appends one message to `out`, field by field; it is whole when this ends.
class MessageWriter {
 public:
  MessageWriter(std::string& out, char type) : out_(out), begin_(out.size() + 1) {
    out_ += type;
    out_.append(sizeof(std::int32_t), '\0');
  }
  MessageWriter(const MessageWriter&) = delete;
  ~MessageWriter() { PatchLength(begin_); }

  MessageWriter& Byte(char value) {
    out_ += value;
    return *this;
  }
  MessageWriter& Int16(std::size_t value) {
    AppendBigEndian(out_, static_cast<std::uint16_t>(value));
    return *this;
  }
  MessageWriter& Int32(std::int64_t value) {
    AppendBigEndian(out_, static_cast<std::uint32_t>(value));
    return *this;
  }
  /// With a zero byte behind it.
  MessageWriter& Text(std::string_view value) {
    out_ += value;
    out_ += '\0';
    return *this;
  }
  MessageWriter& Bytes(std::string_view value) {
    out_ += value;
    return *this;
  }
  /// A value that is written behind its length: append it to `out` between the two calls.
  std::size_t BeginValue() {
    out_.append(sizeof(std::int32_t), '\0');
    return out_.size();
  }
  void EndValue(std::size_t begin) { Patch(begin - sizeof(std::int32_t), out_.size() - begin); }

 private:
  void PatchLength(std::size_t at) { Patch(at, out_.size() - at); }
  void Patch(std::size_t at, std::size_t length) {
    const std::uint32_t value = std::byteswap(static_cast<std::uint32_t>(length));
    std::memcpy(out_.data() + at, &value, sizeof value);
  }

  std::string& out_;
  const std::size_t begin_;  // of the length
};

/// Appends the message that `fill` writes, or nothing if that returns an error.
template <class Fill>
auto AppendWhole(std::string& out, char type, Fill fill) {
  const std::size_t begin = out.size();
  auto status = [&] {
    MessageWriter message(out, type);
    return fill(message);
  }();
  if (!status) out.resize(begin);
  return status;
}

/// Appends a message without fields.
inline void AppendMessage(std::string& out, char type) { const MessageWriter whole(out, type); }

}  // namespace coterie::door::postgres
