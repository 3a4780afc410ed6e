#include "sql/types/search/headline_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>

#include "base/status.h"
#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"

namespace coterie::sql::fts {

namespace {

/// The rest of a text whose opening quote has been read. A doubled quote stands for one, and so
/// does a doubled backslash in single quotes.
std::optional<std::string> TakeQuotedOption(TextCursor& in, char quote) {
  std::string out;
  while (!in.done()) {
    const char c = in.TakeBytes(1)[0];
    if (c == quote && !in.Take(quote)) return out;
    if (c == '\\' && quote == '\'') in.Take('\\');
    out += c;
  }
  return std::nullopt;
}

/// A word that has at least one character and ends before white space or `end`, or a quoted text.
std::optional<std::string> TakeOptionWord(TextCursor& in, char end) {
  if (in.done()) return std::nullopt;
  if (in.Take('"')) return TakeQuotedOption(in, '"');
  std::string word(in.TakeBytes(1));
  word += in.TakeWhile([end](char c) { return c != end && !ascii::IsSpace(c); });
  return word;
}

std::optional<std::string> TakeOptionValue(TextCursor& in) {
  in.TakeSpaces();
  if (!in.Take('=')) return std::nullopt;
  in.TakeSpaces();
  if (in.rest().starts_with("E'")) in.Take('E');
  return in.Take('\'') ? TakeQuotedOption(in, '\'') : TakeOptionWord(in, ',');
}

SqlStatus SetHeadlineOption(std::string_view name, std::string value, HeadlineOptions& out) {
  const std::pair<std::string_view, std::int64_t*> numbers[] = {
      {"maxwords", &out.words_max},
      {"minwords", &out.words_min},
      {"shortword", &out.short_word_bytes},
      {"maxfragments", &out.fragments_max}};
  const std::pair<std::string_view, std::string*> texts[] = {
      {"startsel", &out.start_mark},
      {"stopsel", &out.stop_mark},
      {"fragmentdelimiter", &out.fragment_delimiter}};
  for (const auto& [word, number] : numbers) {
    if (!IsWord(name, word)) continue;
    COT_ASSIGN(const Datum read, FromText(type_oid::kInt4, -1, value, {}));
    *number = read.integer();
    return {};
  }
  for (const auto& [word, text] : texts) {
    if (!IsWord(name, word)) continue;
    if (std::cmp_greater(value.size(), std::numeric_limits<std::int16_t>::max()))
      return Refuse(state::kBadParameter, fmt::format("value for \"{}\" is too long", name));
    *text = std::move(value);
    return {};
  }
  if (!IsWord(name, "highlightall")) {
    return Refuse(state::kBadParameter,
                  fmt::format("unrecognized headline parameter: \"{}\"", name));
  }
  constexpr std::string_view kYes[] = {"1", "on", "true", "t", "y", "yes"};
  out.highlights_all =
      std::ranges::any_of(kYes, [&](std::string_view yes) { return IsWord(value, yes); });
  return {};
}

}  // namespace

SqlResult<HeadlineOptions> ReadHeadlineOptions(std::string_view text) {
  HeadlineOptions out;
  TextCursor in(text);
  const auto separates = [](char c) { return c == ',' || ascii::IsSpace(c); };
  for (in.TakeWhile(separates); !in.done(); in.TakeWhile(separates)) {
    const std::optional<std::string> name = TakeOptionWord(in, '=');
    std::optional<std::string> value = TakeOptionValue(in);
    if (!name || !value)
      return Refuse(state::kSyntax, fmt::format("invalid parameter list format: \"{}\"", text));
    COT_TRY(SetHeadlineOption(*name, std::move(*value), out));
  }
  const char* const problem = out.highlights_all ? nullptr
                              : out.words_min >= out.words_max
                                  ? "MinWords should be less than MaxWords"
                              : out.words_min <= 0       ? "MinWords should be positive"
                              : out.short_word_bytes < 0 ? "ShortWord should be >= 0"
                              : out.fragments_max < 0    ? "MaxFragments should be >= 0"
                                                         : nullptr;
  if (problem != nullptr) return Refuse(state::kBadParameter, problem);
  return out;
}

}  // namespace coterie::sql::fts
