#include "sql/types/search/lexeme_text.h"

#include <fmt/format.h>

#include "sql/types/search/characters.h"
#include "sql/types/states.h"

namespace coterie::sql::fts {

std::optional<unsigned> WeightOfLetter(char letter) {
  if (!ascii::IsLetter(letter)) return std::nullopt;
  const std::size_t weight = kWeightLetters.find(static_cast<char>(letter & ~0x20));
  if (weight == std::string_view::npos) return std::nullopt;
  return static_cast<unsigned>(weight);
}

bool ReadLexeme(TextCursor& in, std::string_view delimiters, std::string& out) {
  out.clear();
  const bool quoted = in.Take('\'');
  while (!in.done()) {
    if (in.Take('\\')) {
      if (in.done()) return false;
    } else if (quoted) {
      if (in.Take('\'') && in.Peek() != '\'') return !out.empty();
    } else if (CharacterAt(in.rest(), 0).is_space() || in.IsAtOneOf(delimiters) ||
               (in.Peek() == ':' && !out.empty())) {
      break;
    }
    out += in.TakeBytes(CharacterAt(in.rest(), 0).size);
  }
  return !quoted && !out.empty();
}

void AppendQuotedLexeme(std::string_view lexeme, std::string& out) {
  out += '\'';
  for (const char c : lexeme) out.append(c == '\'' || c == '\\' ? 2 : 1, c);
  out += '\'';
}

std::unexpected<SqlError> SearchSyntaxError(std::string_view type, std::string_view text) {
  return Refuse(state::kSyntax, fmt::format("syntax error in {}: \"{}\"", type, text));
}

}  // namespace coterie::sql::fts
