#pragma once

#include <cstdint>
#include <string>

#include "sql/types/error.h"
#include "sql/types/text_cursor.h"

namespace coterie::sql {

struct JsonpathToken {
  enum class Kind : std::uint8_t { kEnd, kSymbol, kWord, kString, kVariable, kInteger, kNumber };
  Kind kind = Kind::kEnd;
  std::string text{};  ///< without quotes, escapes and a variable's $
};

/// Takes the next token, and the blanks and comments before it. Errors: 42601, 22P02, 22P05.
SqlResult<JsonpathToken> TakeJsonpathToken(TextCursor& in);

}  // namespace coterie::sql
