#include "base/base64.h"

#include <algorithm>
#include <array>
#include <cstdint>

namespace coterie {
namespace {

constexpr std::string_view kUrl =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// What each character stands for; kNone: nothing.
constexpr std::uint8_t kNone = 64;
using Values = std::array<std::uint8_t, 256>;
constexpr Values ValuesOf(std::string_view digits) {
  Values values;
  values.fill(kNone);
  for (std::uint8_t i = 0; i < digits.size(); ++i) {
    values[static_cast<unsigned char>(digits[i])] = i;
  }
  return values;
}
constexpr Values kPlainValues = ValuesOf(kBase64Digits);
constexpr Values kUrlValues = ValuesOf(kUrl);

std::string Encode(std::string_view bytes, std::string_view digits) {
  std::string text((4 * bytes.size() + 2) / 3, '\0');
  auto end = text.begin();
  std::uint32_t bits = 0;
  int count = 0;
  for (const char c : bytes) {
    bits = bits << 8 | static_cast<unsigned char>(c);
    for (count += 8; count >= 6; count -= 6) *end++ = digits[bits >> (count - 6) & 63];
  }
  if (count > 0) *end = digits[bits << (6 - count) & 63];
  return text;
}

std::optional<std::string> Decode(std::string_view text, const Values& values) {
  std::string bytes;
  bytes.reserve(text.size() * 3 / 4);
  std::uint32_t bits = 0;
  int count = 0;
  for (const char c : text) {
    const std::uint8_t value = values[static_cast<unsigned char>(c)];
    if (value == kNone) return std::nullopt;
    bits = bits << 6 | value;
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes += static_cast<char>(bits >> count & 255);
  }
  // One text for each value: nothing is left over but zeros.
  if (count >= 6 || (bits & ((1u << count) - 1)) != 0) return std::nullopt;
  return bytes;
}

}  // namespace

std::string ToBase64(std::string_view bytes) {
  std::string text = Encode(bytes, kBase64Digits);
  text.resize((text.size() + 3) / 4 * 4, '=');
  return text;
}

std::optional<std::string> FromBase64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  text.remove_suffix(padding);
  return Decode(text, kPlainValues);
}

std::string ToBase64Url(std::string_view bytes) { return Encode(bytes, kUrl); }
std::optional<std::string> FromBase64Url(std::string_view text) { return Decode(text, kUrlValues); }

}  // namespace coterie
