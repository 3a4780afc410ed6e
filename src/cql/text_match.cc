#include "cql/text_match.h"

#include <unicode/locid.h>
#include <unicode/normalizer2.h>
#include <unicode/unistr.h>

#include <algorithm>
#include <cstring>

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

}  // namespace

std::string Analyze(const Analyzer& analyzer, std::string_view text) {
  if (!analyzer.lowercases && !analyzer.normalizes) return std::string(text);
  icu::UnicodeString unicode = icu::UnicodeString::fromUTF8(text);
  if (analyzer.lowercases) unicode.toLower(icu::Locale::getRoot());
  if (analyzer.normalizes) {
    UErrorCode error = U_ZERO_ERROR;
    unicode = icu::Normalizer2::getNFCInstance(error)->normalize(unicode, error);
  }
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
