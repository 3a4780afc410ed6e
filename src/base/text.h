#pragma once

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// Small pieces of text protocols.
namespace coterie::text {

/// Removes what is before the first `separator`, and the separator, and returns the former.
inline std::string_view Cut(std::string_view& text, char separator) {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

/// All parts, also empty ones, so there is at least one.
std::vector<std::string_view> Split(std::string_view text, char separator);
/// The parts that are not empty.
std::vector<std::string_view> SplitAtSpaces(std::string_view text);

/// nullopt: it has anything but digits, after a '-' if `Int` is signed, or is out of range.
template <class Int>
std::optional<Int> ParseInt(std::string_view text, int base = 10) {
  Int value = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), value, base);
  return error == std::errc() && end == text.end() ? std::optional(value) : std::nullopt;
}
inline std::optional<std::uint64_t> ParseUnsigned(std::string_view text, int base = 10) {
  return ParseInt<std::uint64_t>(text, base);
}
/// Only as std::to_string writes it: not "007" or "-0".
inline std::optional<std::int64_t> ParseCanonicalInt(std::string_view text) {
  if (text.starts_with("-0") || (text.starts_with('0') && text.size() > 1)) return std::nullopt;
  return ParseInt<std::int64_t>(text);
}

/// The value of a hexadecimal digit in either case; -1 for any other character.
constexpr int HexDigit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

/// The inverse of Hex (base/coding.h). nullopt: the length is odd, or a character is not a digit.
std::optional<std::string> HexDecode(std::string_view text);

/// Writes every byte as %XX, except those that URLs never reserve and those in `kept`.
inline std::string PercentEncode(std::string_view text, std::string_view kept = "") {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (plain || std::string_view("-_.~").contains(c) || kept.contains(c)) {
      out += c;
    } else {
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return out;
}

/// A '%' without two hexadecimal digits stays as it is. In a query, '+' is a space.
inline std::string PercentDecode(std::string_view text, bool in_query) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = text[i] == '%' && i + 2 < text.size()
                          ? ParseUnsigned(text.substr(i + 1, 2), 16)
                          : std::nullopt;
    out += byte ? static_cast<char>(*byte) : in_query && text[i] == '+' ? ' ' : text[i];
    if (byte) i += 2;
  }
  return out;
}

}  // namespace coterie::text
