#pragma once

#include <cstddef>
#include <string_view>

namespace coterie {

/// The longest prefix of `text` that has at most `bytes_max` bytes and does not end inside a UTF-8
/// character. Text that is not UTF-8 loses at most three more bytes.
constexpr std::string_view Utf8Prefix(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  std::size_t size = bytes_max;
  while (size > 0 && bytes_max - size < 3 && (text[size] & 0xc0) == 0x80) --size;
  return text.substr(0, size);
}

}  // namespace coterie
