#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace coterie::utf8 {

/// The bytes of the character that `text` begins with; 0 if it begins with none [RFC 3629 §4].
inline std::size_t CharacterBytes(std::string_view text) {
  if (text.empty()) return 0;
  const auto first = static_cast<std::uint8_t>(text.front());
  if (first < 0x80) return 1;
  std::size_t bytes = 2;
  if (first >= 0xe0) bytes = first >= 0xf0 ? 4 : 3;
  if (first < 0xc2 || first > 0xf4 || text.size() < bytes) return 0;
  std::uint32_t code = first & (0x7fU >> bytes);
  for (const char c : text.substr(1, bytes - 1)) {
    const auto next = static_cast<std::uint8_t>(c);
    if ((next & 0xc0) != 0x80) return 0;
    code = code << 6 | (next & 0x3fU);
  }
  const bool overlong = (bytes == 3 && code < 0x800) || (bytes == 4 && code < 0x10000);
  const bool surrogate = code >= 0xd800 && code <= 0xdfff;
  return overlong || surrogate || code > 0x10ffff ? 0 : bytes;
}

/// Appends the encoding of `code_point`, which is at most U+10FFFF [RFC 3629 §3].
inline void Append(std::uint32_t code_point, std::string& out) {
  if (code_point < 0x80) {
    out += static_cast<char>(code_point);
    return;
  }
  unsigned following = 1;
  if (code_point >= 0x800) following = code_point >= 0x10000 ? 3 : 2;
  // The first byte begins with a one bit for each byte of the character.
  out += static_cast<char>((0xff80U >> following) | (code_point >> (6 * following)));
  while (following-- > 0)
    out += static_cast<char>(0x80U | ((code_point >> (6 * following)) & 0x3fU));
}

inline bool IsValid(std::string_view text) {
  while (const std::size_t bytes = CharacterBytes(text)) text.remove_prefix(bytes);
  return text.empty();
}

/// The longest prefix of `text` that has at most `bytes_max` bytes and does not end inside a
/// character. Text that is not UTF-8 loses at most three more bytes.
constexpr std::string_view Prefix(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  std::size_t size = bytes_max;
  while (size > 0 && bytes_max - size < 3 && (text[size] & 0xc0) == 0x80) --size;
  return text.substr(0, size);
}

/// `text` for a field that must hold UTF-8: each byte that is part of no character becomes U+FFFD,
/// and it is cut between two characters to at most `bytes_max`.
inline std::string Repaired(std::string_view text, std::size_t bytes_max = std::string::npos) {
  std::string repaired;
  while (!text.empty()) {
    const std::size_t bytes = CharacterBytes(text);
    const std::string_view character = bytes == 0 ? "\xef\xbf\xbd" : text.substr(0, bytes);
    if (repaired.size() + character.size() > bytes_max) break;
    repaired += character;
    text.remove_prefix(bytes == 0 ? 1 : bytes);
  }
  return repaired;
}

}  // namespace coterie::utf8
