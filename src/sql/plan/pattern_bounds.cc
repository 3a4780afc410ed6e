#include "sql/plan/pattern_bounds.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql::indexing {

namespace {

/// What all texts that match a pattern begin with.
struct FixedPrefix {
  std::string text{};
  bool whole = false;  ///< nothing follows it
};

bool IsAsciiLetter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool IsBeyondAscii(char c) { return (c & 0x80) != 0; }

FixedPrefix PrefixOfLike(std::string_view pattern) {
  FixedPrefix out;
  for (std::size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] == '%' || pattern[i] == '_') return out;
    if (pattern[i] == '\\') ++i;
    if (i == pattern.size()) return out;
    out.text += pattern[i];
  }
  out.whole = true;
  return out;
}

/// Up to the first character that may have another case.
FixedPrefix PrefixOfIlike(std::string_view pattern) {
  FixedPrefix out = PrefixOfLike(pattern);
  const auto letter =
      std::ranges::find_if(out.text, [](char c) { return IsAsciiLetter(c) || IsBeyondAscii(c); });
  out.whole = out.whole && letter == out.text.end();
  out.text.erase(letter, out.text.end());
  return out;
}

/// The content of `(...)$` or `(?:...)$`, which psql and SIMILAR TO put behind the anchor.
std::string_view WithoutOuterGroup(std::string_view pattern) {
  if (!pattern.starts_with('(') || !pattern.ends_with(")$")) return pattern;
  const std::size_t open = pattern.starts_with("(?:") ? 3 : 1;
  const std::string_view content = pattern.substr(open, pattern.size() - open - 2);
  return content.find_first_of("()") == std::string_view::npos ? content : pattern;
}

FixedPrefix PrefixOfRegex(std::string_view pattern) {
  constexpr std::string_view kQuantifiers = "*+?{", kSpecial = ".[]()^$}\\*+?{";
  FixedPrefix out;
  if (!pattern.starts_with('^') || pattern.contains('|') || pattern.contains("(?#")) return out;
  pattern = WithoutOuterGroup(pattern.substr(1));
  while (!pattern.empty()) {
    const bool escaped =
        pattern.size() > 1 && pattern[0] == '\\' &&
        (kSpecial.contains(pattern[1]) || std::string_view("-/_ ").contains(pattern[1]));
    if (escaped) pattern.remove_prefix(1);
    if (!escaped && kSpecial.contains(pattern[0])) break;
    std::size_t bytes = 1;
    while (bytes < pattern.size() && (pattern[bytes] & 0xc0) == 0x80) ++bytes;
    if (bytes < pattern.size() && kQuantifiers.contains(pattern[bytes])) break;
    out.text += pattern.substr(0, bytes);
    pattern.remove_prefix(bytes);
  }
  return out;
}

FixedPrefix PrefixOfText(std::string_view text) { return {.text = std::string(text)}; }

using PrefixFinder = FixedPrefix (*)(std::string_view);

template <PrefixFinder kFind>
SqlResult<Datum> StartOfMatches(std::span<const Datum> arguments, std::span<const Oid> /*types*/,
                                const CallContext& /*context*/) {
  return Datum(kFind(arguments[0].text()).text);
}

/// No text has the bytes 00 and FF.
template <PrefixFinder kFind>
SqlResult<Datum> EndOfMatches(std::span<const Datum> arguments, std::span<const Oid> /*types*/,
                              const CallContext& /*context*/) {
  const FixedPrefix prefix = kFind(arguments[0].text());
  return Datum(prefix.text + (prefix.whole ? '\x01' : '\xff'));
}

struct PatternSyntax {
  PrefixFinder find;
  Function start;
  Function end;
};

constexpr Oid kPatternArgument[] = {type_oid::kText};

template <PrefixFinder kFind>
constexpr PatternSyntax MakeSyntax(std::string_view start, std::string_view end) {
  const auto function = [](std::string_view name, decltype(Function::call) call) {
    return Function{0, name, kPatternArgument, type_oid::kText, 0, false, true, false, 'i', call};
  };
  return {kFind, function(start, StartOfMatches<kFind>), function(end, EndOfMatches<kFind>)};
}

constexpr PatternSyntax kLikeSyntax = MakeSyntax<PrefixOfLike>("like_start", "like_end");
constexpr PatternSyntax kIlikeSyntax = MakeSyntax<PrefixOfIlike>("ilike_start", "ilike_end");
constexpr PatternSyntax kRegexSyntax = MakeSyntax<PrefixOfRegex>("regex_start", "regex_end");
constexpr PatternSyntax kPrefixSyntax = MakeSyntax<PrefixOfText>("prefix_start", "prefix_end");

constexpr std::pair<std::string_view, const PatternSyntax*> kPatternFunctions[] = {
    {"textlike", &kLikeSyntax},       {"namelike", &kLikeSyntax},
    {"bpcharlike", &kLikeSyntax},     {"texticlike", &kIlikeSyntax},
    {"nameiclike", &kIlikeSyntax},    {"bpchariclike", &kIlikeSyntax},
    {"textregexeq", &kRegexSyntax},   {"nameregexeq", &kRegexSyntax},
    {"bpcharregexeq", &kRegexSyntax}, {"starts_with", &kPrefixSyntax}};

ExprPtr CallOnPattern(const Function& function, const ExprPtr& pattern) {
  ExprPtr out = Expr::Make(Expr::Kind::kCall, type_oid::kText, {pattern});
  out->call = {.function = &function, .arguments = {type_oid::kText}, .result = type_oid::kText};
  return out;
}

}  // namespace

std::optional<PatternBounds> BoundsOfPattern(const Expr& call) {
  for (const auto& [name, syntax] : kPatternFunctions) {
    if (name != call.call.function->name) continue;
    const ExprPtr& pattern = call.arguments[1];
    const bool unanchored = pattern->kind == Expr::Kind::kConstant && pattern->value.is_text() &&
                            syntax->find(pattern->value.text()).text.empty();
    if (unanchored || !ColumnsOf(*pattern).empty()) return std::nullopt;
    return PatternBounds{.start = CallOnPattern(syntax->start, pattern),
                         .end = CallOnPattern(syntax->end, pattern)};
  }
  return std::nullopt;
}

}  // namespace coterie::sql::indexing
