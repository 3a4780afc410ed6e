#include "sql/types/patterns.h"

#include <algorithm>

#include "base/status.h"
#include "sql/types/text_cursor.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// What stands between two % of a LIKE pattern: runs of literal text, each after some _.
struct LikeRun {
  std::size_t skipped = 0;
  std::string literal{};
};

/// Matches one section of a pattern after the other, each at the first place where it fits, so
/// that no % is ever tried again.
class LikeMatcher {
 public:
  LikeMatcher(std::string_view text, bool bytes) : text_(text), bytes_(bytes) {}

  SqlResult<bool> Match(std::string_view pattern) {
    TextCursor in(pattern);
    std::size_t at = 0;
    for (bool first = true; at != kNowhere && (first || !in.done()); first = false) {
      in.TakeWhile([&](char c) { return c == '%' && !first; });
      if (!first && in.done()) return true;
      const bool sound = TakeSection(in);
      const bool to_end = in.done() && sound;
      at = first ? MatchAt(at) : to_end ? MatchEnd(at) : Find(at);
      if (steps_ > kPatternStepsMax) return Refuse(state::kTooLarge, "LIKE pattern is too complex");
      if (!sound && at < text_.size()) {
        return Refuse(state::kBadEscape, "LIKE pattern must not end with escape character");
      }
      if (!sound) return false;
    }
    return at == text_.size();
  }

 private:
  static constexpr std::size_t kNowhere = std::string_view::npos;

  /// False: it ends in a backslash.
  bool TakeSection(TextCursor& in) {
    runs_.clear();
    while (!in.done() && in.Peek() != '%') {
      LikeRun& run = runs_.emplace_back(in.TakeWhile([](char c) { return c == '_'; }).size());
      while (!in.done() && !in.IsAtOneOf("%_")) {
        if (in.Take('\\') && in.done()) return false;
        run.literal += in.TakeBytes(1);
      }
    }
    return true;
  }

  std::size_t Skip(std::size_t at, std::size_t characters) {
    for (; characters > 0; --characters, ++steps_) {
      if (at == text_.size()) return kNowhere;
      at += bytes_ ? 1 : FirstCharacterOf(text_.substr(at)).size();
    }
    return at;
  }

  /// Where the section ends if it begins at `at`.
  std::size_t MatchAt(std::size_t at) {
    for (const LikeRun& run : runs_) {
      at = Skip(at, run.skipped);
      if (at == kNowhere || !text_.substr(at).starts_with(run.literal)) return kNowhere;
      at += run.literal.size();
    }
    return at;
  }

  /// The end of its first match from `at` on.
  std::size_t Find(std::size_t at) {
    if (runs_.empty()) return at;
    std::size_t literal_bytes = 0;
    for (const LikeRun& run : runs_) literal_bytes += run.literal.size();
    at = Skip(at, std::exchange(runs_[0].skipped, 0));
    for (; at != kNowhere && steps_ <= kPatternStepsMax; at = Skip(at, 1)) {
      at = FindText(text_, runs_[0].literal, at);
      if (at == kNowhere) break;
      if (const std::size_t end = MatchAt(at); end != kNowhere) return end;
      steps_ += 2 * runs_.size() + literal_bytes / 8;
    }
    return kNowhere;
  }

  /// The end of the text, if the section matches there and begins at `from` or later.
  std::size_t MatchEnd(std::size_t from) {
    std::size_t characters = 0;
    for (const LikeRun& run : runs_) {
      characters += run.skipped + (bytes_ ? run.literal.size() : LengthOf(run.literal));
    }
    std::size_t at = text_.size();
    while (characters > 0 && at > from) {
      --at;
      if (bytes_ || (text_[at] & 0xc0) != 0x80) --characters;
    }
    return characters == 0 ? MatchAt(at) : kNowhere;
  }

  const std::string_view text_;
  const bool bytes_;
  std::vector<LikeRun> runs_;
  std::size_t steps_ = 0;
};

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
  return LikeMatcher(text, options.bytes).Match(pattern);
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

namespace {

/// Escaped double quotes divide a pattern into up to three sections. Each is a regular expression.
SqlResult<std::vector<std::string>> SectionsOfSimilar(std::string_view pattern,
                                                      std::string_view mark) {
  COT_TRY(CheckEscape(mark));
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
  if (sections.size() <= 3) return sections;
  return Refuse(
      "2200C",
      "SQL regular expression may not contain more than two escape-double-quote separators");
}

}  // namespace

SqlResult<std::string> RegexOfSimilar(std::string_view pattern,
                                      std::optional<std::string_view> escape) {
  COT_ASSIGN(const auto sections, SectionsOfSimilar(pattern, escape.value_or("\\")));
  if (sections.size() == 1) return fmt::format("^(?:{})$", sections[0]);
  if (sections.size() == 2) return fmt::format("^(?:{}){{1,1}}?({})$", sections[0], sections[1]);
  return fmt::format("^(?:{}){{1,1}}?({}){{1,1}}(?:{})$", sections[0], sections[1], sections[2]);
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
COT_SQL(LikeBytes, "bytealike") { return Answer(a, {.bytes = true}, true); }
COT_SQL(NotLikeBytes, "byteanlike") { return Answer(a, {.bytes = true}, false); }
COT_SQL(SubstringBySimilar, "substring(text,text,text)") {
  COT_ASSIGN(const std::string pattern, RegexOfSimilar(a[1].text(), a[2].text()));
  COT_ASSIGN(const auto regex, Compile(pattern, {}, a[0].text(), context.patterns));
  COT_ASSIGN(const auto match, regex->Find(0, /*with_groups=*/true));
  return match ? Datum::Text(match->back()) : Datum();
}
COT_SQL(LikeEscape, "like_escape") {
  return Then(WithBackslash(a[0].text(), a[1].text()),
              [](std::string pattern) { return Datum(std::move(pattern)); });
}

}  // namespace functions
}  // namespace coterie::sql
