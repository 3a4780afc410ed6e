#pragma once

#include <algorithm>
#include <string>
#include <string_view>

// Text as people type it and editors save it.
namespace coterie::user_text {

/// `text` without the UTF-8 byte order mark that Windows editors put at the start of a file.
constexpr std::string_view WithoutBom(std::string_view text) {
  constexpr std::string_view kBom = "\xef\xbb\xbf";
  return text.starts_with(kBom) ? text.substr(kBom.size()) : text;
}

/// `text` without the leading and trailing characters that are in `set`.
constexpr std::string_view Trimmed(std::string_view text, std::string_view set = " \t\r\n") {
  text.remove_prefix(std::min(text.find_first_not_of(set), text.size()));
  return text.substr(0, text.find_last_not_of(set) + 1);
}

// These know only ASCII letters, whatever the locale.
std::string Lowercase(std::string_view text);
std::string Uppercase(std::string_view text);
bool EqualsIgnoringCase(std::string_view a, std::string_view b);

}  // namespace coterie::user_text
