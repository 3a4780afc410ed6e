#include <algorithm>
#include <cstring>

#include "base/user_text.h"
#include "sql/types/forms.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// How many bytes a character has, by its first; 0: none begins so.
std::size_t SizeOf(char first) {
  const auto byte = static_cast<std::uint8_t>(first);
  if (byte < 0x80) return 1;
  if (byte < 0xc2) return 0;
  if (byte < 0xe0) return 2;
  if (byte < 0xf0) return 3;
  return byte < 0xf5 ? 4 : 0;
}

bool IsCharacter(std::string_view bytes) {
  for (const char byte : bytes.substr(1)) {
    if ((byte & 0xc0) != 0x80) return false;
  }
  const auto first = static_cast<std::uint8_t>(bytes[0]);
  const std::uint8_t second = bytes.size() > 1 ? static_cast<std::uint8_t>(bytes[1]) : 0x80;
  // Longer than needed, surrogates, beyond the last.
  return !(first == 0xe0 && second < 0xa0) && !(first == 0xed && second >= 0xa0) &&
         !(first == 0xf0 && second < 0x90) && !(first == 0xf4 && second >= 0x90);
}

/// Whether the eight bytes are ASCII, and none is zero.
bool IsPlainAsciiWord(const char* bytes) {
  std::uint64_t word = 0;
  std::memcpy(&word, bytes, sizeof word);
  return ((word | (word - 0x0101010101010101U)) & 0x8080808080808080U) == 0;
}

}  // namespace

SqlStatus CheckText(std::string_view bytes) {
  for (std::size_t at = 0; at < bytes.size();) {
    if (bytes.size() - at >= sizeof(std::uint64_t) && IsPlainAsciiWord(bytes.data() + at)) {
      at += sizeof(std::uint64_t);
      continue;
    }
    const std::size_t size = bytes[at] == 0 ? 0 : SizeOf(bytes[at]);
    if (size == 0 || at + size > bytes.size() || !IsCharacter(bytes.substr(at, size))) {
      std::string shown;
      for (const char byte : bytes.substr(at, std::max<std::size_t>(size, 1))) {
        shown += fmt::format(" 0x{:02x}", static_cast<std::uint8_t>(byte));
      }
      return Refuse(state::kBadCharacter,
                    fmt::format("invalid byte sequence for encoding \"UTF8\":{}", shown));
    }
    at += size;
  }
  return {};
}

bool IsText(std::string_view bytes) { return CheckText(bytes).has_value(); }

std::size_t LengthOf(std::string_view text) {
  return static_cast<std::size_t>(
      std::ranges::count_if(text, [](char byte) { return (byte & 0xc0) != 0x80; }));
}

std::size_t PlaceOf(std::string_view text, std::size_t index) {
  std::size_t at = 0;
  while (at < text.size() && index > 0) {
    ++at;
    while (at < text.size() && (text[at] & 0xc0) == 0x80) ++at;
    --index;
  }
  return at;
}

std::string_view Clipped(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  while (bytes_max > 0 && (text[bytes_max] & 0xc0) == 0x80) --bytes_max;
  return text.substr(0, bytes_max);
}

std::string ToLower(std::string_view text) { return user_text::Lowercase(text); }
std::string ToUpper(std::string_view text) { return user_text::Uppercase(text); }

SqlResult<Datum> FitText(Oid type, const Datum& value, std::int32_t modifier, bool on_request) {
  constexpr std::int32_t kHeader = 4;
  if (modifier < kHeader) return value;
  const auto most = static_cast<std::size_t>(modifier - kHeader);
  const bool padded = type == type_oid::kBpchar;
  if (padded && most > kTextLengthMax) {
    return Refuse(state::kTooLarge, "requested length too large");
  }
  const std::string& text = value.text();
  // Bytes are at least as many as characters.
  const std::size_t length = text.size() <= most && !padded ? text.size() : LengthOf(text);
  if (length <= most) {
    if (!padded || length == most) return value;
    return Datum(text + std::string(most - length, ' '));
  }
  const std::size_t end = PlaceOf(text, most);
  if (!on_request && text.find_first_not_of(' ', end) != std::string::npos) {
    return Refuse(state::kTooLong, fmt::format("value too long for type {}({})",
                                               padded ? "character" : "character varying", most));
  }
  return Datum(text.substr(0, end));
}

}  // namespace coterie::sql
