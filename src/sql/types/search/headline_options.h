#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/types/error.h"

namespace coterie::sql::fts {

/// The options of ts_headline [PG15 §12.3.4].
struct HeadlineOptions {
  std::int64_t words_max = 35;
  std::int64_t words_min = 15;
  std::int64_t short_word_bytes = 3;
  std::int64_t fragments_max = 0;
  bool highlights_all = false;
  std::string start_mark = "<b>";
  std::string stop_mark = "</b>";
  std::string fragment_delimiter = " ... ";
};

/// Reads "MaxWords=10, StartSel='<em>'". Errors: 42601, 22023, 22P02, 22003.
SqlResult<HeadlineOptions> ReadHeadlineOptions(std::string_view text);

}  // namespace coterie::sql::fts
