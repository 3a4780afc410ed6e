#pragma once

#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/buffer.h"
#include "door/kafka/protocol/reader.h"

namespace coterie::door::kafka {

/// Puts the fields of one of Kafka's messages into bytes, as Reader takes them, behind the length
/// of it all. Large batches stay references.
class Writer {
 public:
  Writer() { Put(std::int32_t{0}); }
  void set_flexible(bool flexible) { flexible_ = flexible; }

  template <std::integral T>
  void Put(T value) {
    const auto bits = static_cast<std::make_unsigned_t<T>>(value);
    char bytes[sizeof(T)];
    for (std::size_t i = 0; i < sizeof(T); ++i)
      bytes[i] = static_cast<char>(bits >> 8 * (sizeof(T) - 1 - i));
    out().append(bytes, sizeof(T));
  }
  void Put(bool value) { out() += value ? '\1' : '\0'; }
  void Put(double value) { Put(std::bit_cast<std::uint64_t>(value)); }
  void Put(const Uuid& value) { out().append(value.begin(), value.end()); }

  /// Clients cannot parse a text that is too long or not UTF-8, so such a one is cut and repaired.
  void Text(std::string_view text);
  /// Null where the version has no null is written as empty.
  template <class T>
  void Text(const std::optional<T>& text, bool nullable) {
    if (!text && nullable) return TextSize(-1);
    Text(text ? std::string_view(*text) : std::string_view());
  }
  void Bytes(std::string_view bytes) {
    BytesSize(static_cast<std::int64_t>(bytes.size()));
    out() += bytes;
  }
  template <class T>
  void Bytes(const std::optional<T>& bytes, bool nullable) {
    if (!bytes && nullable) return BytesSize(-1);
    Bytes(bytes ? std::string_view(*bytes) : std::string_view());
  }
  void Records(BufferChain records);

  /// Of the elements of an array that follow.
  void Count(std::size_t count, bool null = false) {
    BytesSize(null ? -1 : static_cast<std::int64_t>(count));
  }
  /// How many tagged fields follow, each in a Tag of its own.
  void Tags(std::uint32_t count) {
    if (flexible_) Varint(count);
  }
  /// What is written during its life is the tagged field, which cannot have records.
  class Tag {
   public:
    Tag(Writer& writer, std::uint32_t tag)
        : writer_(writer), tag_(tag), before_(std::exchange(writer.out(), {})) {}
    Tag(const Tag&) = delete;
    ~Tag();

   private:
    Writer& writer_;
    const std::uint32_t tag_;
    std::string before_;
  };

  /// The message with its length before it.
  BufferChain Finish() &&;

 private:
  std::string& out() { return message_.inline_bytes(); }
  void Varint(std::uint32_t value);
  void TextSize(std::int64_t size) {
    flexible_ ? Varint(static_cast<std::uint32_t>(size + 1)) : Put(static_cast<std::int16_t>(size));
  }
  void BytesSize(std::int64_t size) {
    flexible_ ? Varint(static_cast<std::uint32_t>(size + 1)) : Put(static_cast<std::int32_t>(size));
  }

  BufferChain message_;
  bool flexible_ = false;
};

}  // namespace coterie::door::kafka
