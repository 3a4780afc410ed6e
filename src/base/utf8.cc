#include "base/utf8.h"

#include <simdjson.h>
#include <unicode/utf8.h>

#include <array>

namespace coterie::utf8 {

std::size_t CharacterBytes(std::string_view text) {
  if (text.empty()) return 0;
  const auto* const bytes = reinterpret_cast<const std::uint8_t*>(text.data());
  const std::size_t size = text.size();
  std::size_t end = 0;
  UChar32 code_point = 0;
  U8_NEXT(bytes, end, size, code_point);  // NOLINT(bugprone-inc-dec-in-conditions): ICU's macro
  return code_point < 0 ? 0 : end;
}

void Append(std::uint32_t code_point, std::string& out) {
  std::array<std::uint8_t, U8_MAX_LENGTH> bytes{};
  std::size_t size = 0;
  U8_APPEND_UNSAFE(bytes, size, code_point);
  for (std::size_t i = 0; i < size; ++i) out += static_cast<char>(bytes[i]);
}

bool IsValid(std::string_view text) { return simdjson::validate_utf8(text.data(), text.size()); }

}  // namespace coterie::utf8
