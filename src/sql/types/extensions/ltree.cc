// Label paths, the matching of single labels, and the forms of ltree's three types.
#include "sql/types/extensions/ltree.h"

#include <algorithm>
#include <ranges>

#include "base/status.h"
#include "base/utf8.h"
#include "sql/types/extensions/methods.h"
#include "sql/types/letter_case.h"
#include "sql/types/patterns.h"
#include "sql/types/search/characters.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

bool StartsLabel(std::string_view label, std::string_view word, bool is_prefix) {
  return is_prefix ? label.starts_with(word) : label == word;
}

/// Whether each word between the underscores of `pattern` is one of the label's.
bool HasWordsOf(std::string_view label, std::string_view pattern, bool is_prefix) {
  const auto has = [&](const auto& wanted) {
    return wanted.empty() ||
           std::ranges::any_of(label | std::views::split('_'), [&](const auto& word) {
             return StartsLabel(std::string_view(word), std::string_view(wanted), is_prefix);
           });
  };
  return std::ranges::all_of(pattern | std::views::split('_'), has);
}

SqlResult<std::string> PathFromText(Oid /*type*/, std::string_view text,
                                    const TextStyle& /*style*/) {
  COT_TRY(CheckPath(text));
  return std::string(text);
}

template <class Pattern>
SqlResult<std::string> PatternFromText(Oid /*type*/, std::string_view text,
                                       const TextStyle& /*style*/) {
  COT_ASSIGN(const Pattern pattern, Pattern::Parse(text));
  return pattern.Text();
}

// The binary form is a version byte and the text.
constexpr char kLtreeWireVersion = 1;

SqlResult<std::string> LtreeFromBinary(Oid type, std::string_view bytes, const TextStyle& style) {
  if (bytes.empty()) return Refuse(state::kProtocol, "insufficient data left in message");
  if (bytes[0] != kLtreeWireVersion)
    return Refuse(state::kBadBinary,
                  fmt::format("unsupported {} version number", FormatType(type, -1)));
  COT_TRY(CheckText(bytes.substr(1)));
  return MethodsOfExtensionType(type)->from_text(type, bytes.substr(1), style);
}

std::string LtreeToBinary(Oid /*type*/, std::string_view value) {
  return kLtreeWireVersion + std::string(value);
}

}  // namespace

constinit const TypeMethods kLtreeMethods{
    .from_text = PathFromText, .from_binary = LtreeFromBinary, .to_binary = LtreeToBinary};
constinit const TypeMethods kLqueryMethods{.from_text = PatternFromText<PathPattern>,
                                           .from_binary = LtreeFromBinary,
                                           .to_binary = LtreeToBinary,
                                           .ordered = false};
constinit const TypeMethods kLtxtqueryMethods{.from_text = PatternFromText<LabelCondition>,
                                              .from_binary = LtreeFromBinary,
                                              .to_binary = LtreeToBinary,
                                              .ordered = false};

Labels LabelsOfPath(std::string_view path) {
  Labels out;
  for (const auto label : path | std::views::split('.')) out.emplace_back(label);
  return out;
}

std::size_t LabelBytes(std::string_view text) {
  std::size_t at = 0;
  while (const std::size_t bytes = utf8::CharacterBytes(text.substr(at))) {
    const fts::Character next = fts::CharacterAt(text, at, fts::LetterSet::kUnicode15);
    if (text[at] != '_' && !next.is_alphanumeric()) break;
    at += bytes;
  }
  return at;
}

std::unexpected<SqlError> LabelSyntaxError(std::string_view type, std::string_view text,
                                           std::size_t at) {
  if (at < text.size()) {
    return Refuse(state::kSyntax, fmt::format("{} syntax error at character {}", type,
                                              LengthOf(text.substr(0, at)) + 1));
  }
  return std::unexpected(SqlError{.state = state::kSyntax,
                                  .message = fmt::format("{} syntax error", type),
                                  .detail = "Unexpected end of input."});
}

SqlStatus CheckLabelLength(std::string_view label, std::string_view text, std::size_t end) {
  if (label.size() <= kLabelLengthMax || LengthOf(label) <= kLabelLengthMax) return {};
  return std::unexpected(SqlError{
      .state = "42622",
      .message = "label string is too long",
      .detail = fmt::format("Label length is {}, must be at most {}, at character {}.",
                            LengthOf(label), kLabelLengthMax, LengthOf(text.substr(0, end)) + 1)});
}

SqlStatus CheckPath(std::string_view text) {
  if (text.empty()) return {};
  const auto labels = static_cast<std::size_t>(std::ranges::count(text, '.')) + 1;
  if (labels > kLabelsMax) {
    return Refuse(state::kTooLarge,
                  fmt::format("number of ltree labels ({}) exceeds the maximum allowed ({})",
                              labels, kLabelsMax));
  }
  for (std::size_t at = 0;; ++at) {
    const std::string_view label = text.substr(at, LabelBytes(text.substr(at)));
    at += label.size();
    if (label.empty() || (at < text.size() && text[at] != '.'))
      return LabelSyntaxError("ltree", text, at);
    COT_TRY(CheckLabelLength(label, text, at));
    if (at == text.size()) return {};
  }
}

SqlStatus MatchBudget::Check() const {
  if (spent_ <= kPatternStepsMax) return {};
  return Refuse(state::kTooLarge, "matching the ltree pattern takes too many steps");
}

std::size_t LabelPattern::ReadModifiers(std::string_view rest) {
  rest = rest.substr(0, rest.find_first_not_of("%@*"));
  by_words = rest.contains('%');
  ignores_case = rest.contains('@');
  is_prefix = rest.contains('*');
  return rest.size();
}

void LabelPattern::AppendTo(std::string& out) const {
  out += text;
  if (by_words) out += '%';
  if (ignores_case) out += '@';
  if (is_prefix) out += '*';
}

bool MatchedPath::Matches(std::size_t label, const LabelPattern& pattern) {
  constexpr std::size_t kStepsOfComparison = 8;
  std::string_view have = labels_[label];
  std::string_view wanted = pattern.text;
  std::string lower;
  if (pattern.ignores_case) {
    if (lower_labels_.empty()) {
      lower_path_ = UnicodeLower(path_);
      lower_labels_ = LabelsOfPath(lower_path_);
      lower_labels_.resize(labels_.size());  // they differ only if the path is not UTF-8
    }
    have = lower_labels_[label];
    wanted = lower = UnicodeLower(wanted);
    budget_.Spend(kStepsOfComparison * wanted.size());
  }
  budget_.Spend(kStepsOfComparison + (pattern.by_words ? have.size() * wanted.size() : 0));
  return pattern.by_words ? HasWordsOf(have, wanted, pattern.is_prefix)
                          : StartsLabel(have, wanted, pattern.is_prefix);
}

}  // namespace coterie::sql
