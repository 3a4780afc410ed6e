#include "base/text.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_split.h>
#include <sodium/utils.h>

#include "base/user_text.h"

// These keep Abseil's headers, which are slow to compile, away from the callers. Its string_view is
// not the standard one on Debian 12.
namespace coterie {

std::vector<std::string_view> text::Split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  // Abseil finds no part in a null view.
  const absl::string_view whole(text.empty() ? "" : text.data(), text.size());
  for (const absl::string_view part : absl::StrSplit(whole, separator))
    parts.emplace_back(part.data(), part.size());
  return parts;
}

std::vector<std::string_view> text::SplitAtSpaces(std::string_view text) {
  std::vector<std::string_view> words = Split(text, ' ');
  std::erase(words, "");
  return words;
}

std::optional<std::string> text::HexDecode(std::string_view text) {
  std::string bytes(text.size() / 2, '\0');
  if (sodium_hex2bin(reinterpret_cast<unsigned char*>(bytes.data()), bytes.size(), text.data(),
                     text.size(), nullptr, nullptr, nullptr) != 0) {
    return std::nullopt;
  }
  return bytes;
}

std::string user_text::Lowercase(std::string_view text) {
  return absl::AsciiStrToLower({text.data(), text.size()});
}

std::string user_text::Uppercase(std::string_view text) {
  return absl::AsciiStrToUpper({text.data(), text.size()});
}

bool user_text::EqualsIgnoringCase(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase({a.data(), a.size()}, {b.data(), b.size()});
}

}  // namespace coterie
