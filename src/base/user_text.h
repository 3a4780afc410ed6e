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

/// `text` without leading and trailing spaces, tabs and line ends.
constexpr std::string_view Trimmed(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

/// `text` with ASCII letters in lower case, whatever the locale.
inline std::string Lowercase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return lower;
}

}  // namespace coterie::user_text
