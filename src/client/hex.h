#pragma once

#include <charconv>
#include <optional>
#include <string>
#include <string_view>

namespace coterie::cli {

/// The bytes that hexadecimal `text` encodes; nullopt if it is not hexadecimal.
inline std::optional<std::string> FromHex(std::string_view text) {
  std::string bytes;
  if (text.size() % 2 != 0) return std::nullopt;
  for (std::size_t i = 0; i < text.size(); i += 2) {
    unsigned value = 0;
    const char* const end = text.data() + i + 2;
    const auto read = std::from_chars(text.data() + i, end, value, 16);
    if (read.ec != std::errc() || read.ptr != end) return std::nullopt;
    bytes += static_cast<char>(value);
  }
  return bytes;
}

}  // namespace coterie::cli
