#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/search/lexizer.h"
#include "sql/types/search/tsvector.h"

namespace coterie::sql::fts {

/// Makes one tsvector of one or more texts, whose words it numbers consecutively.
class DocumentParser {
 public:
  /// `configuration` outlives it.
  explicit DocumentParser(const SearchConfiguration& configuration)
      : configuration_(configuration) {}

  /// Returns whether the text had a lexeme. Errors of both: 54000.
  SqlResult<bool> Add(std::string_view text);
  SqlResult<std::string> Finish() { return vector_.Finish(); }
  /// Keeps a phrase from matching across two texts.
  void SkipPosition() { ++position_; }

 private:
  const SearchConfiguration& configuration_;
  Lexizer lexizer_;
  // PostgreSQL's parser keeps one position fewer than the type can hold.
  TsvectorBuilder vector_{kPositionsPerLexemeMax - 1};
  std::int64_t position_ = 0;
};

}  // namespace coterie::sql::fts
