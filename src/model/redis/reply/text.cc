#include "model/redis/reply/text.h"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>

#include "base/text.h"
#include "base/user_text.h"

namespace coterie::redis {
namespace {

char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }

/// Whether `c` is in the class that begins after '[' at `pattern`; moves `pattern` behind it.
bool InClass(std::string_view& pattern, char c) {
  bool negated = false;
  if (!pattern.empty() && pattern.front() == '^') {
    negated = true;
    pattern.remove_prefix(1);
  }
  bool found = false;
  while (!pattern.empty() && pattern.front() != ']') {
    if (pattern.size() >= 2 && pattern[0] == '\\') {
      found |= pattern[1] == c;
      pattern.remove_prefix(2);
    } else if (pattern.size() >= 3 && pattern[1] == '-') {
      const auto low = static_cast<unsigned char>(std::min(pattern[0], pattern[2]));
      const auto high = static_cast<unsigned char>(std::max(pattern[0], pattern[2]));
      const auto at = static_cast<unsigned char>(c);
      found |= at >= low && at <= high;
      pattern.remove_prefix(3);
    } else {
      found |= pattern.front() == c;
      pattern.remove_prefix(1);
    }
  }
  if (!pattern.empty()) pattern.remove_prefix(1);  // a class that nobody closed ends here
  return found != negated;
}

/// One pattern element, which is not '*', against one character; moves `pattern` behind it.
bool MatchOne(std::string_view& pattern, char c) {
  const char head = pattern.front();
  pattern.remove_prefix(1);
  if (head == '?') return true;
  if (head == '[') return InClass(pattern, c);
  if (head == '\\' && !pattern.empty()) {
    const char literal = pattern.front();
    pattern.remove_prefix(1);
    return literal == c;
  }
  return head == c;
}

constexpr std::size_t kNumberCharactersMax = 5 * 1024;

template <class Float, class Parse>
std::optional<Float> ParseWith(std::string_view text, const Parse& parse) {
  if (text.empty() || text.size() > kNumberCharactersMax) return std::nullopt;
  if (std::isspace(static_cast<unsigned char>(text.front())) != 0) return std::nullopt;
  const std::string terminated(text);
  char* end = nullptr;
  errno = 0;
  const Float value = parse(terminated.c_str(), &end);
  if (end != terminated.c_str() + terminated.size() || std::isnan(value)) return std::nullopt;
  if (errno == ERANGE && (std::isinf(value) || value == 0)) return std::nullopt;
  return value;
}

}  // namespace

std::optional<std::int64_t> ParseInteger(std::string_view text) {
  return text::ParseCanonicalInt(text);
}

std::optional<double> ParseDouble(std::string_view text) {
  return ParseWith<double>(text, [](const char* s, char** end) { return strtod(s, end); });
}

std::optional<long double> ParseLongDouble(std::string_view text) {
  return ParseWith<long double>(text, [](const char* s, char** end) { return strtold(s, end); });
}

std::string FormatLongDouble(long double value) {
  std::string text(kNumberCharactersMax, '\0');
  const int size = std::snprintf(text.data(), text.size(), "%.17Lf", value);
  if (size <= 0 || static_cast<std::size_t>(size) >= text.size()) return {};
  text.resize(static_cast<std::size_t>(size));
  while (text.back() == '0') text.pop_back();
  if (text.back() == '.') text.pop_back();
  if (text == "-0") text = "0";
  return text;
}

bool IsWord(std::string_view any, std::string_view lower) {
  if (any.size() != lower.size()) return false;
  for (std::size_t i = 0; i < any.size(); ++i)
    if (Lower(any[i]) != lower[i]) return false;
  return true;
}

std::string ToUpper(std::string_view text) { return user_text::Uppercase(text); }

std::string ToLower(std::string_view text) { return user_text::Lowercase(text); }

bool GlobMatch(std::string_view pattern, std::string_view text) {
  // One '*' to come back to is enough: a later one can take over everything an earlier one could.
  std::string_view star_pattern, star_text;
  bool starred = false;
  while (!text.empty() || !pattern.empty()) {
    if (!pattern.empty() && pattern.front() == '*') {
      pattern.remove_prefix(1);
      star_pattern = pattern;
      star_text = text;
      starred = true;
      continue;
    }
    if (!pattern.empty() && !text.empty() && MatchOne(pattern, text.front())) {
      text.remove_prefix(1);
      continue;
    }
    if (!starred || star_text.empty()) return false;
    star_text.remove_prefix(1);
    pattern = star_pattern;
    text = star_text;
  }
  return true;
}

}  // namespace coterie::redis
