#pragma once

#include <cstdint>
#include <cstring>
#include <string_view>

namespace coterie::sql {

/// Like string_view::find, but in linear time whatever the needle is.
inline std::size_t FindText(std::string_view text, std::string_view needle, std::size_t from = 0) {
  if (from > text.size() || needle.size() > text.size() - from) return std::string_view::npos;
  if (needle.empty()) return from;
  const void* const at =
      memmem(text.data() + from, text.size() - from, needle.data(), needle.size());
  return at == nullptr ? std::string_view::npos
                       : static_cast<std::size_t>(static_cast<const char*>(at) - text.data());
}

/// The character that begins `text`, with all of its bytes. Empty if `text` is.
inline std::string_view FirstCharacterOf(std::string_view text) {
  std::size_t size = 1;
  while (size < text.size() && (text[size] & 0xc0) == 0x80) ++size;
  return text.substr(0, size);
}

/// Requires: `character` is the UTF-8 of one character.
inline std::uint32_t CodePointOf(std::string_view character) {
  std::uint32_t code = static_cast<std::uint8_t>(character[0]);
  if (character.size() > 1) code &= character.size() <= 4 ? 0x7fu >> character.size() : 0;
  for (const char byte : character.substr(1, 3)) {
    code = code << 6 | (static_cast<std::uint8_t>(byte) & 0x3f);
  }
  return code;
}

}  // namespace coterie::sql
