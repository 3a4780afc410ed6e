#include "base/coding.h"
#include "base/text.h"
#include "sql/types/bytes.h"
#include "sql/types/text_search.h"

namespace coterie::sql {

SqlResult<std::string> FromHex(std::string_view text) {
  std::string out;
  out.reserve(text.size() / 2);
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (std::string_view(" \n\t\r").contains(text[i])) continue;
    const int high = text::HexDigit(text[i]);
    if (high < 0) {
      return Refuse(state::kBadParameter, fmt::format("invalid hexadecimal digit: \"{}\"",
                                                      FirstCharacterOf(text.substr(i))));
    }
    if (++i == text.size()) {
      return Refuse(state::kBadParameter, "invalid hexadecimal data: odd number of digits");
    }
    const int low = text::HexDigit(text[i]);
    if (low < 0) {
      return Refuse(state::kBadParameter, fmt::format("invalid hexadecimal digit: \"{}\"",
                                                      FirstCharacterOf(text.substr(i))));
    }
    out += static_cast<char>(high << 4 | low);
  }
  return out;
}

SqlResult<std::string> BytesFromText(std::string_view text) {
  if (text.starts_with("\\x")) return FromHex(text.substr(2));
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      out += text[i];
      continue;
    }
    const std::string_view rest = text.substr(i + 1);
    const auto octal = [](char c, char most) { return c >= '0' && c <= most; };
    if (rest.starts_with('\\')) {
      out += '\\';
      i += 1;
    } else if (rest.size() >= 3 && octal(rest[0], '3') && octal(rest[1], '7') &&
               octal(rest[2], '7')) {
      out += static_cast<char>((rest[0] - '0') << 6 | (rest[1] - '0') << 3 | (rest[2] - '0'));
      i += 3;
    } else {
      return Refuse(state::kBadText, "invalid input syntax for type bytea");
    }
  }
  return out;
}

std::string BytesToText(std::string_view bytes, bool escape) {
  if (!escape) return "\\x" + Hex(bytes);
  std::string out;
  for (const char c : bytes) {
    const auto byte = static_cast<std::uint8_t>(c);
    if (c == '\\') {
      out += "\\\\";
    } else if (byte < 0x20 || byte > 0x7e) {
      out += fmt::format("\\{:03o}", byte);
    } else {
      out += c;
    }
  }
  return out;
}

SqlResult<std::string> UuidFromText(std::string_view text) {
  std::string_view rest = text;
  const bool braces = rest.starts_with('{');
  if (braces) rest.remove_prefix(1);
  std::string bytes;
  while (bytes.size() < 16) {
    if (rest.size() < 2 || text::HexDigit(rest[0]) < 0 || text::HexDigit(rest[1]) < 0) {
      return BadText("uuid", text);
    }
    bytes += static_cast<char>(text::HexDigit(rest[0]) << 4 | text::HexDigit(rest[1]));
    rest.remove_prefix(2);
    if (rest.starts_with('-') && bytes.size() % 2 == 0 && bytes.size() < 16) rest.remove_prefix(1);
  }
  if (rest != (braces ? "}" : "")) return BadText("uuid", text);
  return bytes;
}

std::string UuidToText(std::string_view bytes) {
  std::string text = Hex(bytes);
  for (const std::size_t at : {20, 16, 12, 8}) text.insert(at, 1, '-');
  return text;
}

}  // namespace coterie::sql
