#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sql/types/search/configuration.h"

struct sb_stemmer;

namespace coterie::sql::fts {

/// Turns tokens into lexemes. It serves one call, since Snowball's stemmers have state. A result is
/// valid until the next one, and is empty for a stop word.
class Lexizer {
 public:
  /// Nullopt: the dictionary does not recognize the word.
  std::optional<std::string_view> Lexize(const SearchDictionary& dictionary, std::string_view word);
  /// By the first dictionary that recognizes the token, after those that only filter it. Nullopt:
  /// none does or it is too long, so it takes no position.
  std::optional<std::string_view> Lexize(const SearchConfiguration& configuration,
                                         const Token& token);

 private:
  struct StemmerDeleter {
    void operator()(sb_stemmer* stemmer) const;
  };

  std::string_view Stem(std::string_view language, std::string_view word);

  std::vector<std::pair<std::string_view, std::unique_ptr<sb_stemmer, StemmerDeleter>>> stemmers_;
  std::string lexeme_;
  std::string filtered_;
};

/// The text with unaccent's rules applied. Nullopt: none applies.
std::optional<std::string> WithoutAccents(std::string_view text);

}  // namespace coterie::sql::fts
