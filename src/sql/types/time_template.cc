#include "sql/types/time_template.h"

#include <algorithm>

#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

using Kind = TimePattern::Kind;

struct Keyword {
  std::string_view word;
  Kind kind;
  int digits = 0;
  bool cased = false;  ///< only as written here, all upper or all lower case, or capitalised
};
/// Longer ones first: the first that fits is meant.
constexpr Keyword kKeywords[] = {
    {"Y,YYY", Kind::kYearComma},
    {"SSSSS", Kind::kSecondsOfDay},
    {"MONTH", Kind::kMonthName, 0, true},
    {"YYYY", Kind::kYear, 4},
    {"IYYY", Kind::kIsoYear, 4},
    {"HH24", Kind::kHour24},
    {"HH12", Kind::kHour12},
    {"SSSS", Kind::kSecondsOfDay},
    {"IDDD", Kind::kIsoDayOfYear},
    {"A.D.", Kind::kEra, 0, true},
    {"B.C.", Kind::kEra, 0, true},
    {"A.M.", Kind::kHalfOfDay, 0, true},
    {"P.M.", Kind::kHalfOfDay, 0, true},
    {"YYY", Kind::kYear, 3},
    {"IYY", Kind::kIsoYear, 3},
    {"DAY", Kind::kDayName, 0, true},
    {"DDD", Kind::kDayOfYear},
    {"MON", Kind::kMonthShort, 0, true},
    {"TZH", Kind::kZoneHours},
    {"TZM", Kind::kZoneMinutes},
    {"FF1", Kind::kFraction, 1},
    {"FF2", Kind::kFraction, 2},
    {"FF3", Kind::kFraction, 3},
    {"FF4", Kind::kFraction, 4},
    {"FF5", Kind::kFraction, 5},
    {"FF6", Kind::kFraction, 6},
    {"AD", Kind::kEra, 0, true},
    {"AM", Kind::kHalfOfDay, 0, true},
    {"BC", Kind::kEra, 0, true},
    {"CC", Kind::kCentury},
    {"DD", Kind::kDay},
    {"DY", Kind::kDayShort, 0, true},
    {"HH", Kind::kHour12},
    {"ID", Kind::kIsoDayOfWeek},
    {"IW", Kind::kIsoWeek},
    {"IY", Kind::kIsoYear, 2},
    {"MI", Kind::kMinute},
    {"MM", Kind::kMonth},
    {"MS", Kind::kMillisecond},
    {"OF", Kind::kOffset},
    {"PM", Kind::kHalfOfDay, 0, true},
    {"RM", Kind::kMonthRoman, 0, true},
    {"SS", Kind::kSecond},
    {"TZ", Kind::kZoneName, 0, true},
    {"US", Kind::kMicrosecond},
    {"WW", Kind::kWeekOfYear},
    {"YY", Kind::kYear, 2},
    {"D", Kind::kDayOfWeek},
    {"I", Kind::kIsoYear, 1},
    {"J", Kind::kJulian},
    {"Q", Kind::kQuarter},
    {"W", Kind::kWeekOfMonth},
    {"Y", Kind::kYear, 1},
};

bool IsWritten(std::string_view text, const Keyword& keyword) {
  const std::string_view word = keyword.word;
  if (text.size() < word.size()) return false;
  text = text.substr(0, word.size());
  if (text == word || text == ToLower(word)) return true;
  const bool name = keyword.kind == Kind::kMonthName || keyword.kind == Kind::kMonthShort ||
                    keyword.kind == Kind::kDayName || keyword.kind == Kind::kDayShort;
  return name && text[0] == word[0] && text.substr(1) == ToLower(word.substr(1));
}

bool Taken(std::string_view& text, std::string_view word) {
  if (!text.starts_with(word)) return false;
  text.remove_prefix(word.size());
  return true;
}

void TakeLiteral(std::string_view& text, std::vector<TimePattern>& out) {
  std::string literal;
  const bool quoted = text.starts_with('"');
  if (Taken(text, "\"")) {
    while (!text.empty() && text.front() != '"') {
      if (text.front() == '\\' && text.size() > 1) text.remove_prefix(1);
      literal += text.front();
      text.remove_prefix(1);
    }
    Taken(text, "\"");
  } else {
    if (text.starts_with("\\\"")) text.remove_prefix(1);
    literal = text.substr(0, PlaceOf(text, 1));
    text.remove_prefix(literal.size());
  }
  out.push_back({.text = std::move(literal), .quoted = quoted});
}

}  // namespace

SqlStatus CheckTemplateSize(std::string_view text) {
  constexpr std::size_t kTemplateBytesMax = 64u << 10;
  if (text.size() <= kTemplateBytesMax) return {};
  return Refuse(state::kTooLarge,
                fmt::format("format template is longer than {} bytes", kTemplateBytesMax));
}

SqlResult<std::vector<TimePattern>> ReadTimeTemplate(std::string_view text) {
  if (auto checked = CheckTemplateSize(text); !checked) return std::unexpected(checked.error());
  std::vector<TimePattern> out;
  while (!text.empty()) {
    const std::string_view before = text;
    bool fill = false;
    while (Taken(text, "FM") || Taken(text, "fm") || Taken(text, "TM") || Taken(text, "tm")) {
      fill = true;
    }
    while (Taken(text, "FX") || Taken(text, "fx")) continue;
    const auto keyword =
        std::ranges::find_if(kKeywords, [&](const Keyword& k) { return IsWritten(text, k); });
    if (keyword == std::end(kKeywords)) {
      if (text.empty()) break;
      if (text.size() == before.size() || fill) TakeLiteral(text, out);
      continue;
    }
    TimePattern pattern{.kind = keyword->kind,
                        .digits = keyword->digits,
                        .text = std::string(text.substr(0, keyword->word.size())),
                        .fill = fill};
    text.remove_prefix(keyword->word.size());
    for (const std::string_view suffix : {"TH", "th"}) {
      if (Taken(text, suffix)) pattern.ordinal = suffix;
    }
    out.push_back(std::move(pattern));
  }
  return out;
}

std::string OrdinalSuffix(std::string_view digits, bool upper) {
  const char last = digits.back();
  const bool teen = digits.size() > 1 && digits[digits.size() - 2] == '1';
  const std::string_view suffix = teen          ? "th"
                                  : last == '1' ? "st"
                                  : last == '2' ? "nd"
                                  : last == '3' ? "rd"
                                                : "th";
  return upper ? ToUpper(suffix) : std::string(suffix);
}

std::string RomanNumeral(int number) {
  constexpr std::pair<int, std::string_view> kNumerals[] = {
      {1000, "M"}, {900, "CM"}, {500, "D"}, {400, "CD"}, {100, "C"}, {90, "XC"}, {50, "L"},
      {40, "XL"},  {10, "X"},   {9, "IX"},  {5, "V"},    {4, "IV"},  {1, "I"}};
  std::string text;
  for (const auto& [value, numeral] : kNumerals) {
    for (; number >= value; number -= value) text += numeral;
  }
  return text;
}

}  // namespace coterie::sql
