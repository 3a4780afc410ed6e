#include "base/json_quote.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>

#include "base/utf8.h"

namespace coterie {
namespace {

/// Stands for itself.
bool IsPlain(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return byte >= 0x20 && byte < 0x80 && c != '"' && c != '\\';
}

}  // namespace

std::string Quote(std::string_view text) {
  constexpr std::string_view kEscaped = "\"\\\n\r\t";
  constexpr std::string_view kEscapes = "\"\\nrt";
  std::string out = "\"";
  out.reserve(text.size() + 2);
  for (;;) {
    const auto plain =
        static_cast<std::size_t>(std::ranges::find_if_not(text, IsPlain) - text.begin());
    out += text.substr(0, plain);
    text.remove_prefix(plain);
    if (text.empty()) return out += '"';
    const auto c = static_cast<unsigned char>(text.front());
    const std::size_t length = utf8::CharacterBytes(text);
    if (length == 0) {
      out += fmt::format("\\\\x{:02x}", c);
    } else if (const std::size_t known = kEscaped.find(text.front()); known != kEscaped.npos) {
      out += '\\';
      out += kEscapes[known];
    } else if (c < 0x20) {
      out += fmt::format("\\u{:04x}", c);
    } else {
      out += text.substr(0, length);
    }
    text.remove_prefix(length == 0 ? 1 : length);
  }
}

}  // namespace coterie
