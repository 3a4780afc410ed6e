#include "model/redis/commands/value_matcher.h"

#include <re2/re2.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "model/redis/reply/text.h"

namespace coterie::redis::ordered {
namespace {

/// Copies the bracket expression at the front of `in`, in which POSIX takes a backslash literally.
void CopyBrackets(std::string_view& in, std::string& out) {
  std::size_t end = in.starts_with("[^") ? 2 : 1;
  if (in.substr(end).starts_with(']')) ++end;
  for (; end < in.size() && in[end] != ']'; ++end) {
    const std::size_t name_end =
        in.substr(end).starts_with("[:") ? in.find(":]", end) : std::string_view::npos;
    if (name_end != std::string_view::npos) end = name_end + 1;
  }
  const std::string_view brackets = in.substr(0, end + 1);
  for (const char c : brackets) out.append(c == '\\' ? 2 : 1, c);
  in.remove_prefix(brackets.size());
}

/// An extended POSIX expression in RE2's syntax; nullopt if it has a backreference.
std::optional<std::string> ToRe2Syntax(std::string_view in) {
  std::string out;
  while (!in.empty()) {
    if (in.front() == '[') {
      CopyBrackets(in, out);
      continue;
    }
    const std::string_view token = in.substr(0, in.front() == '\\' ? 2 : 1);
    if (token.size() == 2 && token[1] >= '1' && token[1] <= '9') return std::nullopt;
    out += token == "\\<" || token == "\\>" ? "\\b" : token;
    if (in.starts_with("{,")) out += '0';
    in.remove_prefix(token.size());
  }
  return out;
}

std::string_view RegexErrorText(const RE2& regex) {
  switch (regex.error_code()) {
    case RE2::ErrorMissingParen:
      return "Missing ')'";
    case RE2::ErrorMissingBracket:
      return "Missing ']'";
    case RE2::ErrorTrailingBackslash:
      return "Trailing backslash";
    case RE2::ErrorBadCharRange:
      return "Invalid character range";
    default:
      return regex.error();
  }
}

}  // namespace

std::optional<ValueMatcher::Kind> ValueMatcher::KindOf(std::string_view word) {
  if (IsWord(word, "exact")) return Kind::kExact;
  if (IsWord(word, "match")) return Kind::kSubstring;
  if (IsWord(word, "glob")) return Kind::kGlob;
  if (IsWord(word, "re")) return Kind::kRegex;
  return std::nullopt;
}

std::string ValueMatcher::Add(Kind kind, std::string_view pattern) {
  constexpr std::int64_t kRegexBytesMax = 512 << 10;  // of each compiled expression
  if (kind != Kind::kRegex) {
    predicates_.push_back({kind, ignore_case_ ? ToLower(pattern) : std::string(pattern), nullptr});
    return "";
  }
  if (pattern.empty()) return "ERR regular expression is empty";
  const auto translated = ToRe2Syntax(pattern);
  if (!translated) return "ERR regular expression backreferences are not supported";
  RE2::Options options(RE2::Latin1);  // values are bytes
  options.set_case_sensitive(!ignore_case_);
  options.set_dot_nl(true);
  options.set_log_errors(false);
  options.set_max_mem(kRegexBytesMax);
  auto regex = std::make_shared<const RE2>(*translated, options);
  if (!regex->ok()) return "ERR invalid regular expression: " + std::string(RegexErrorText(*regex));
  predicates_.push_back({kind, "", std::move(regex)});
  return "";
}

bool ValueMatcher::Matches(std::string_view value) const {
  const std::string lowered = ignore_case_ ? ToLower(value) : "";
  if (ignore_case_) value = lowered;
  const auto holds = [value](const Predicate& one) {
    switch (one.kind) {
      case Kind::kExact:
        return value == one.pattern;
      case Kind::kSubstring:  // unlike find, this is linear for every input
        return ::memmem(value.data(), value.size(), one.pattern.data(), one.pattern.size()) !=
               nullptr;
      case Kind::kGlob:
        return GlobMatch(one.pattern, value);
      case Kind::kRegex:
        return RE2::PartialMatch({value.data(), value.size()}, *one.regex);
    }
    return false;
  };
  return all_ ? std::ranges::all_of(predicates_, holds) : std::ranges::any_of(predicates_, holds);
}

}  // namespace coterie::redis::ordered
