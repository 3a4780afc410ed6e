// Stored texts come from the deparser, which writes keywords in capitals, other words in small
// letters or quotes, and no blank within a qualified name. So they can be split without a parser.
#include "sql/catalog/token_places.h"

#include <algorithm>
#include <cctype>
#include <utility>
#include <vector>

#include "sql/catalog/names.h"

namespace coterie::sql {

namespace {

bool IsInWord(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return std::isalnum(byte) != 0 || c == '_' || c == '$' || byte >= 0x80;
}

/// Behind the string literal, the qualified name, the operator or the single character at `at`.
std::size_t EndOfToken(std::string_view text, std::size_t at) {
  const bool literal = text[at] == '\'';
  constexpr std::string_view kSigns = "+-*/<>=~!@#%^&|`?";
  if (kSigns.contains(text[at])) return std::min(text.find_first_not_of(kSigns, at), text.size());
  if (text[at] == '.') return at + 1;
  std::size_t end = at;
  while (end < text.size()) {
    if (text[end] == (literal ? '\'' : '"')) {
      end = std::min(text.find(text[end], end + 1), text.size() - 1) + 1;
    } else if (!literal && (IsInWord(text[end]) || text[end] == '.')) {
      ++end;
    } else {
      break;
    }
  }
  return std::max(end, at + 1);
}

/// The place of a text's first token, as Bindings.Name has it. Unlike an offset, it survives the
/// renaming of columns, and tells apart the several texts of an index.
std::uint64_t FirstPlaceOf(std::string_view text) {
  std::uint32_t hash = 2'166'136'261U;  // FNV-1a
  for (std::size_t at = 0, end = 0; at < text.size(); at = end) {
    end = EndOfToken(text, at);
    const auto first = static_cast<unsigned char>(text[at]);
    const bool is_name = first == '"' || (IsInWord(text[at]) && std::isupper(first) == 0);
    for (const char c : is_name ? "n" : text.substr(at, end - at))
      hash = (hash ^ static_cast<unsigned char>(c)) * 16'777'619U;
  }
  return std::uint64_t{hash} << 32U;
}

/// The offsets at which the tokens begin.
std::vector<std::size_t> TokenOffsets(std::string_view text) {
  std::vector<std::size_t> out;
  for (std::size_t at = 0; at < text.size(); at = EndOfToken(text, at)) out.push_back(at);
  return out;
}

}  // namespace

void NotePlaceOfUse(std::string_view text, int location, catalog::Bindings::Name* name) {
  // An expression is parsed behind "SELECT ", which its locations count.
  constexpr int kExpressionShift = 7;
  const std::string& word = name->words(name->words_size() - 1);
  const std::vector<std::size_t> offsets = TokenOffsets(text);
  const bool is_query = text.starts_with("SELECT ") || text.starts_with("WITH ");
  for (const int offset : {is_query ? location : location - kExpressionShift, location}) {
    const auto found = std::ranges::lower_bound(offsets, static_cast<std::size_t>(offset));
    if (found == offsets.end() || std::cmp_not_equal(*found, offset)) continue;
    const std::string_view token = text.substr(*found, EndOfToken(text, *found) - *found);
    if (token != word && token != Quoted(word) && token != "OPERATOR" && token != "LIKE" &&
        token != "NOT" && token != "IN") {
      continue;
    }
    const std::uint64_t place =
        FirstPlaceOf(text) + static_cast<std::uint64_t>(found - offsets.begin());
    if (std::ranges::count(name->places(), place) == 0) name->add_places(place);
    return;
  }
}

}  // namespace coterie::sql
