#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace coterie {

/// Takes fields off the front of untrusted bytes; the base of the readers of binary formats. After
/// the first error every read returns zero or nothing, so a decoder checks only once, at its end.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

  std::string_view Take(std::size_t size) {
    if (size > rest_.size()) {
      Fail();
      return {};
    }
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  /// Up to a zero byte, which it skips.
  std::string_view TakeUntilZero() {
    const std::string_view text = Take(rest_.find('\0'));
    Take(1);
    return text;
  }
  std::uint8_t Byte() { return static_cast<std::uint8_t>(BigEndian(1)); }
  /// Requires: `size` is at most 8.
  std::uint64_t BigEndian(std::size_t size) {
    std::uint64_t number = 0;
    for (const char byte : Take(size)) number = (number << 8U) | static_cast<std::uint8_t>(byte);
    return number;
  }
  /// Requires: `size` is at most 8.
  std::uint64_t LittleEndian(std::size_t size) {
    std::uint64_t number = 0;
    unsigned shift = 0;
    for (const char byte : Take(size)) {
      number |= std::uint64_t{static_cast<std::uint8_t>(byte)} << shift;
      shift += 8;
    }
    return number;
  }

  /// For a field that was read, but is not valid.
  void Fail() {
    failed_ = true;
    rest_ = {};
  }
  [[nodiscard]] bool ok() const { return !failed_; }
  /// Whether all of the input was read without an error.
  [[nodiscard]] bool Finished() const { return !failed_ && rest_.empty(); }
  std::string_view& rest() { return rest_; }
  [[nodiscard]] std::string_view rest() const { return rest_; }

 private:
  std::string_view rest_;
  bool failed_ = false;
};

}  // namespace coterie
