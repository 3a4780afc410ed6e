#pragma once

#include <string_view>

#include "sql/types/inverted/key_query.h"

// The trigrams that a text must have to match a pattern. Trigrams ignore case, and the results are
// never exact.

namespace coterie::sql::fts {

/// For LIKE and ILIKE.
KeyQuery TrigramsOfLike(std::string_view pattern);
/// For ~ and, if `folds`, ~*. It gives KeyQuery::All() for a pattern with any syntax that it does
/// not know.
KeyQuery TrigramsOfRegex(std::string_view pattern, bool folds);

}  // namespace coterie::sql::fts
