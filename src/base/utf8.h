#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace coterie::utf8 {

/// The bytes of the character that `text` begins with; 0 if it begins with none [RFC 3629 §4].
std::size_t CharacterBytes(std::string_view text);

/// Appends the encoding of `code_point`, which is at most U+10FFFF [RFC 3629 §3].
void Append(std::uint32_t code_point, std::string& out);

bool IsValid(std::string_view text);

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
