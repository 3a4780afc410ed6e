#pragma once

#include <cstddef>

#include "sql/types/extensions/extension.h"
#include "sql/types/function.h"

namespace coterie::sql {

/// How many times more work a function takes for a byte than one that copies it. Splitting a text
/// into words, stems or trigrams is slow enough to matter for when a statement yields.
inline std::size_t WorkPerByteOf(const Function& function) {
  const bool splits_text = function.result == type_oid::kTsvector ||
                           (function.oid >= kTrigramOids && function.oid < kUnaccentOids) ||
                           function.name == "ts_headline" || function.name == "ts_match_tq" ||
                           function.name == "ts_match_tt";
  return splits_text ? 16 : 1;
}

}  // namespace coterie::sql
