#include "sql/types/patterns.h"

#include <algorithm>

#include "sql/types/text_cursor.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

char Folded(char c, bool fold) {
  return fold && c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
}

/// A character of a pattern, and whether the escape character stood before it. An escape character
/// at the end of the pattern gives an escaped, empty one.
struct PatternCharacter {
  std::string_view text;
  bool escaped;
};
PatternCharacter TakePatternCharacter(TextCursor& in, std::string_view escape) {
  const std::string_view first = in.TakeBytes(PlaceOf(in.rest(), 1));
  if (first != escape) return {first, false};
  return {in.TakeBytes(PlaceOf(in.rest(), 1)), true};
}

SqlStatus CheckEscape(std::string_view escape) {
  if (LengthOf(escape) <= 1) return {};
  auto error = Refuse(state::kBadEscape, "invalid escape string");
  error.error().hint = "Escape string must be empty or one character.";
  return error;
}

void AppendWithBackslash(const PatternCharacter& c, std::string& out) {
  if (c.escaped || c.text == "\\") out += '\\';
  out += c.text;
}

/// Copies the rest of a bracket expression, which may hold classes such as [:alpha:].
void CopyBracket(TextCursor& in, std::string_view escape, std::string& out) {
  if (escape != "^" && in.Take('^')) out += '^';
  if (escape != "]" && in.Take(']')) out += ']';
  for (int depth = 1; depth > 0 && !in.done();) {
    const PatternCharacter c = TakePatternCharacter(in, escape);
    if (!c.text.empty()) AppendWithBackslash(c, out);
    if (c.escaped) continue;
    if (c.text == "[" && in.IsAtOneOf(":.=")) ++depth;
    if (c.text == "]") --depth;
  }
}

/// Characters that mean something else in SIMILAR TO than in a regular expression [PG15 §9.7.2].
constexpr std::pair<std::string_view, std::string_view> kSimilarAsRegex[] = {
    {"%", ".*"}, {"_", "."}, {"(", "(?:"}, {".", "\\."}, {"^", "\\^"}, {"$", "\\$"}};

}  // namespace

SqlResult<bool> Like(std::string_view text, std::string_view pattern, LikeOptions options) {
  std::size_t t = 0, p = 0;
  // Where to go on after the last %, if what follows it did not match there.
  std::size_t retry_text = 0, retry_pattern = std::string_view::npos;
  while (t < text.size() || p < pattern.size()) {
    if (p < pattern.size() && pattern[p] == '%') {
      retry_pattern = ++p;
      retry_text = t;
      continue;
    }
    if (t < text.size() && p < pattern.size()) {
      if (pattern[p] == '_') {
        t += options.bytes ? 1 : PlaceOf(text.substr(t, 4), 1);
        ++p;
        continue;
      }
      const bool escaped = pattern[p] == '\\';
      if (escaped && p + 1 == pattern.size()) {
        return Refuse(state::kBadEscape, "LIKE pattern must not end with escape character");
      }
      if (Folded(text[t], options.fold) == Folded(pattern[p + (escaped ? 1 : 0)], options.fold)) {
        ++t;
        p += escaped ? 2 : 1;
        continue;
      }
    }
    if (retry_pattern == std::string_view::npos || retry_text >= text.size()) return false;
    t = ++retry_text;
    p = retry_pattern;
  }
  return true;
}

SqlResult<std::string> WithBackslash(std::string_view pattern, std::string_view escape) {
  if (escape == "\\") return std::string(pattern);
  if (auto checked = CheckEscape(escape); !checked) return std::unexpected(checked.error());
  std::string out;
  for (TextCursor in(pattern); !in.done();) {
    AppendWithBackslash(TakePatternCharacter(in, escape), out);
  }
  return out;
}

SqlResult<std::string> RegexOfSimilar(std::string_view pattern,
                                      std::optional<std::string_view> escape) {
  const std::string_view mark = escape.value_or("\\");
  if (auto checked = CheckEscape(mark); !checked) return std::unexpected(checked.error());
  // Escaped double quotes divide the pattern; substring() returns what the second section matches.
  std::vector<std::string> sections(1);
  for (TextCursor in(pattern); !in.done() && sections.size() <= 3;) {
    const PatternCharacter c = TakePatternCharacter(in, mark);
    const auto* const other = std::ranges::find_if(
        kSimilarAsRegex, [&](const auto& row) { return row.first == c.text && !c.escaped; });
    if (c.escaped && c.text == "\"") {
      sections.emplace_back();
    } else if (other != std::end(kSimilarAsRegex)) {
      sections.back() += other->second;
    } else if (!c.text.empty()) {
      AppendWithBackslash(c, sections.back());
      if (c.text == "[" && !c.escaped) CopyBracket(in, mark, sections.back());
    }
  }
  switch (sections.size()) {
    case 1:
      return fmt::format("^(?:{})$", sections[0]);
    case 2:
      return fmt::format("^(?:{}){{1,1}}?({})$", sections[0], sections[1]);
    case 3:
      return fmt::format("^(?:{}){{1,1}}?({}){{1,1}}(?:{})$", sections[0], sections[1], sections[2]);
    default:
      return Refuse("2200C",
                    "SQL regular expression may not contain more than two escape-double-quote "
                    "separators");
  }
}

namespace functions {
namespace {

SqlResult<Datum> Answer(Arguments a, LikeOptions options, bool wanted) {
  return Then(Like(a[0].text(), a[1].text(), options),
              [&](bool matches) { return Datum(matches == wanted); });
}

}  // namespace

COT_SQL(LikeText, "textlike namelike") { return Answer(a, {}, true); }
COT_SQL(NotLikeText, "textnlike namenlike") { return Answer(a, {}, false); }
COT_SQL(LikeIgnoringCase, "texticlike nameiclike") { return Answer(a, {.fold = true}, true); }
COT_SQL(NotLikeIgnoringCase, "texticnlike nameicnlike") { return Answer(a, {.fold = true}, false); }
COT_SQL(LikeBytes, "bytealike") { return Answer(a, {.bytes = true}, true); }
COT_SQL(NotLikeBytes, "byteanlike") { return Answer(a, {.bytes = true}, false); }
COT_SQL(LikeEscape, "like_escape") {
  return Then(WithBackslash(a[0].text(), a[1].text()),
              [](std::string pattern) { return Datum(std::move(pattern)); });
}

}  // namespace functions
}  // namespace coterie::sql
