#pragma once

#include <span>
#include <string_view>

namespace coterie::sql {

/// A keyword of PostgreSQL's grammar.
struct SqlKeyword {
  std::string_view word;
  /// 'U'nreserved, 'R'eserved, only a 'C'olumn name, or only a 'T'ype or function name.
  char category;
  bool bare_label;  ///< it can name a result column without AS
};

/// In the order of their words.
std::span<const SqlKeyword> AllKeywords();

}  // namespace coterie::sql
