#include "cql/text_match.h"

#include <unicode/locid.h>
#include <unicode/normalizer2.h>
#include <unicode/unistr.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

namespace coterie::cql {
namespace {

constexpr std::size_t kPatternTokensMax = 256;

/// Whether `test` holds for a token. Empty ones between delimiters do not count.
template <class Test>
bool AnyToken(std::string_view text, std::string_view delimiter, Test test) {
  if (delimiter.empty()) return test(text);
  while (!text.empty()) {
    const std::string_view token = text.substr(0, text.find(delimiter));
    if (!token.empty() && test(token)) return true;
    text.remove_prefix(std::min(token.size() + delimiter.size(), text.size()));
  }
  return false;
}

/// Index entries store the result, so it rests only on decompositions, which Unicode never changes.
icu::UnicodeString FoldToAscii(const icu::UnicodeString& text) {
  constexpr auto kUndecomposed = std::to_array<std::pair<std::u16string_view, std::u16string_view>>(
      {{u"ß", u"ss"}, {u"ẞ", u"SS"},    {u"æ", u"ae"},     {u"Æ", u"AE"},  {u"œ", u"oe"},
       {u"Œ", u"OE"}, {u"þ", u"th"},    {u"Þ", u"TH"},     {u"ø", u"o"},   {u"Ø", u"O"},
       {u"đð", u"d"}, {u"ĐÐ", u"D"},    {u"ł", u"l"},      {u"Ł", u"L"},   {u"ħ", u"h"},
       {u"Ħ", u"H"},  {u"ŧ", u"t"},     {u"Ŧ", u"T"},      {u"ŋ", u"n"},   {u"Ŋ", u"N"},
       {u"ı", u"i"},  {u"‘’‚‹›", u"'"}, {u"“”„«»", u"\""}, {u"‐‒–—", u"-"}});
  UErrorCode error = U_ZERO_ERROR;
  const icu::Normalizer2& nfkd = *icu::Normalizer2::getNFKDInstance(error);
  icu::UnicodeString folded;
  for (std::int32_t i = 0; i < text.length(); ++i) {
    icu::UnicodeString parts(text[i]);
    nfkd.getDecomposition(text[i], parts);
    std::u16string ascii;
    for (const char16_t part : std::u16string_view(parts.getBuffer(), parts.length())) {
      if (nfkd.getCombiningClass(part) != 0) continue;
      const auto* const known =
          part < 0x80
              ? kUndecomposed.end()
              : std::ranges::find_if(
                    kUndecomposed, [part](const auto& one) { return one.first.contains(part); });
      ascii += known == kUndecomposed.end() ? std::u16string_view(&part, 1) : known->second;
    }
    if (ascii.empty() || std::ranges::max(ascii) >= 0x80) ascii = text[i];
    folded.append(ascii.data(), static_cast<std::int32_t>(ascii.size()));
  }
  return folded;
}

}  // namespace

std::string Analyze(const Analyzer& analyzer, std::string_view text) {
  if (!analyzer.lowercases && !analyzer.normalizes && !analyzer.folds) return std::string(text);
  icu::UnicodeString unicode = icu::UnicodeString::fromUTF8(text);
  if (analyzer.lowercases) unicode.toLower(icu::Locale::getRoot());
  if (analyzer.normalizes) {
    UErrorCode error = U_ZERO_ERROR;
    unicode = icu::Normalizer2::getNFCInstance(error)->normalize(unicode, error);
  }
  if (analyzer.folds) unicode = FoldToAscii(unicode);
  std::string analyzed;
  unicode.toUTF8String(analyzed);
  return analyzed;
}

CqlResult<TextMatch> TextMatch::Create(const Index& index, ast::Operator op,
                                       std::string_view pattern) {
  TextMatch match;
  match.analyzer_ = Analyzer(index);
  if (op == ast::Operator::kLike) {
    match.any_end_ = pattern.ends_with('%');
    if (match.any_end_) pattern.remove_suffix(1);
    match.any_start_ = pattern.starts_with('%');
    if (match.any_start_) pattern.remove_prefix(1);
    if (pattern.empty()) return Invalid("LIKE value can't be empty");
    if (match.any_start_ && IndexOption(index, "mode") != "contains")
      return Invalid("A LIKE pattern that begins with % needs an index of the mode CONTAINS");
  }
  const auto add = [&match](std::string_view term) {
    match.terms_.emplace(term);
    return match.terms_.size() > kPatternTokensMax;
  };
  if (AnyToken(Analyze(match.analyzer_, pattern), match.analyzer_.delimiter, add))
    return Invalid("A LIKE pattern may have at most {} tokens", kPatternTokensMax);
  return match;
}

std::optional<std::string> TextMatch::RequiredPrefix() const {
  if (any_start_ || !analyzer_.delimiter.empty() || terms_.begin()->empty()) return std::nullopt;
  return *terms_.begin();
}

bool TextMatch::MatchesToken(std::string_view token) const {
  if (!any_start_ && !any_end_) return terms_.contains(token);
  return std::ranges::any_of(terms_, [&](const std::string& term) {
    if (any_start_ != any_end_) return any_end_ ? token.starts_with(term) : token.ends_with(term);
    // Unlike find, memmem takes linear time on any input.
    return memmem(token.data(), token.size(), term.data(), term.size()) != nullptr;
  });
}

bool TextMatch::Matches(std::string_view text) const {
  return AnyToken(Analyze(analyzer_, text), analyzer_.delimiter,
                  [this](std::string_view token) { return MatchesToken(token); });
}

}  // namespace coterie::cql
