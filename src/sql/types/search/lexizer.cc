#include "sql/types/search/lexizer.h"

#include <libstemmer.h>

#include <algorithm>

#include "base/assert.h"
#include "sql/types/search/characters.h"
#include "sql/types/search/lexeme_text.h"

namespace coterie::sql::fts {

void Lexizer::StemmerDeleter::operator()(sb_stemmer* stemmer) const { sb_stemmer_delete(stemmer); }

std::string_view Lexizer::Stem(std::string_view language, std::string_view word) {
  auto found = std::ranges::find(stemmers_, language, [](const auto& one) { return one.first; });
  if (found == stemmers_.end()) {
    const std::string name(language);
    found = stemmers_.emplace(found, language, sb_stemmer_new(name.c_str(), "UTF_8"));
    COT_ASSERT(found->second != nullptr);
  }
  sb_stemmer* const stemmer = found->second.get();
  const sb_symbol* const stem = sb_stemmer_stem(
      stemmer, reinterpret_cast<const sb_symbol*>(word.data()), static_cast<int>(word.size()));
  COT_ASSERT(stem != nullptr);
  const auto length = static_cast<std::size_t>(sb_stemmer_length(stemmer));
  return length == 0 ? word : std::string_view(reinterpret_cast<const char*>(stem), length);
}

std::optional<std::string_view> Lexizer::Lexize(const SearchDictionary& dictionary,
                                                std::string_view word) {
  if (dictionary.template_oid == kUnaccentTemplate) {
    std::optional<std::string> plain = WithoutAccents(word);
    if (!plain) return std::nullopt;
    return filtered_ = std::move(*plain);
  }
  AssignLowerCase(word, lexeme_);
  if (lexeme_.empty() ||
      (dictionary.stop_words != nullptr && dictionary.stop_words->contains(lexeme_))) {
    return std::string_view();
  }
  if (!dictionary.accepts) return std::nullopt;
  // Some stemmers take quadratic time, and no language has such words.
  constexpr std::size_t kStemmedBytesMax = 1000;
  if (dictionary.language.empty() || word.size() > kStemmedBytesMax) return lexeme_;
  return Stem(dictionary.language, lexeme_);
}

std::optional<std::string_view> Lexizer::Lexize(const SearchConfiguration& configuration,
                                                const Token& token) {
  if (token.text.size() > kLexemeBytesMax) return std::nullopt;
  std::string_view word = token.text;
  for (const SearchDictionary& dictionary : configuration.DictionariesFor(token.type)) {
    const std::optional<std::string_view> lexeme = Lexize(dictionary, word);
    if (!lexeme) continue;
    if (dictionary.template_oid != kUnaccentTemplate) return lexeme;
    word = *lexeme;
  }
  return std::nullopt;
}

}  // namespace coterie::sql::fts
