#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace coterie::door::kafka {

using Uuid = std::array<std::uint8_t, 16>;

/// The classic encoding has no room for more, and Kafka allows no more in the flexible one.
inline constexpr std::size_t kTextBytesMax = 0x7fff;

/// Takes the fields of one of Kafka's messages from its bytes, in both encodings there are: the
/// classic one, and the flexible one with compact lengths and tagged fields (KIP-482). After the
/// first field that does not fit, everything is empty and ok() false. Texts are views of the bytes,
/// and are UTF-8 of up to kTextBytesMax: others do not fit.
class Reader {
 public:
  /// Elements of all arrays of a message together: what bounds the memory that its bytes may claim.
  static constexpr std::size_t kElementsMax = 200'000;

  explicit Reader(std::string_view bytes) : left_(bytes) {}
  void set_flexible(bool flexible) { flexible_ = flexible; }
  bool ok() const { return ok_; }
  std::string_view left() const { return left_; }

  template <std::integral T>
  void Take(T& value) {
    value = static_cast<T>(Fixed(sizeof(T)));
  }
  void Take(bool& value) { value = Fixed(1) != 0; }
  void Take(double& value) { value = std::bit_cast<double>(Fixed(sizeof value)); }
  void Take(Uuid& value);

  /// `T`: of std::string_view or std::string.
  template <class T>
  void Text(T& text) {
    text = Utf8(Sized(TextSize()));
  }
  template <class T>
  void Text(std::optional<T>& text, bool nullable) {
    Optional(text, TextSize(), nullable);
    if (text) Utf8(*text);
  }
  template <class T>
  void Bytes(T& bytes) {
    bytes = Sized(BytesSize());
  }
  template <class T>
  void Bytes(std::optional<T>& bytes, bool nullable) {
    Optional(bytes, BytesSize(), nullable);
  }

  /// Of the elements of an array. `*null`: whether it may be null, then whether it is.
  std::size_t Count(bool* null = nullptr);

  // Tagged fields: `for (n = Tags(); n > 0; --n)`, Tag, what is known of it or SkipTag, EndTag. The
  // classic encoding has none.
  std::size_t Tags();
  std::uint32_t Tag();
  void SkipTag() { left_ = {}; }
  void EndTag();
  void SkipTags();

 private:
  std::uint64_t Fixed(std::size_t size);
  std::uint32_t Varint();
  std::int64_t TextSize();
  std::int64_t BytesSize();
  std::string_view Sized(std::int64_t size);
  std::string_view Utf8(std::string_view text);
  template <class T>
  void Optional(std::optional<T>& to, std::int64_t size, bool nullable) {
    if (size == -1 && nullable) {
      to.reset();
    } else {
      to.emplace(Sized(size));
    }
  }
  std::size_t Fail() {
    ok_ = false;
    left_ = after_tag_ = {};
    return 0;
  }

  std::string_view left_;
  std::string_view after_tag_;
  std::size_t elements_ = 0;
  bool flexible_ = false;
  bool ok_ = true;
};

}  // namespace coterie::door::kafka
