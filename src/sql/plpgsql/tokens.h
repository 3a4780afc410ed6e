#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sql/error.h"

namespace coterie::sql::plpgsql {

/// A token of PostgreSQL's scanner, which SQL and PL/pgSQL share.
struct Token {
  enum class Kind : std::uint8_t {
    kWord,        ///< an identifier or a keyword
    kQuotedWord,  ///< an identifier in double quotes, or $1
    kString,
    kNumber,
    kSymbol,  ///< an operator or punctuation
    kEnd,
  };
  Kind kind = Kind::kEnd;
  int line = 1;
  std::size_t begin = 0;  ///< in bytes of the source
  std::size_t end = 0;
  /// Of an identifier: its name, in lower case unless it was quoted. Empty for a string.
  std::string text{};

  /// Whether it is that keyword or symbol.
  bool Is(std::string_view what) const {
    return (kind == Kind::kWord || kind == Kind::kSymbol) && text == what;
  }
  /// Whether it can name a variable or a label.
  bool is_name() const;
};

/// The tokens without comments, and then one of kEnd. Errors: 42601, 22021.
SqlResult<std::vector<Token>> Tokenize(const std::string& source);

}  // namespace coterie::sql::plpgsql
