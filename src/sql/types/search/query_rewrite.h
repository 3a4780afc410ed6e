#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "sql/types/error.h"

// ts_rewrite [PG15 §12.4.2.1]. All arguments and results are held tsquery values.

namespace coterie::sql::fts {

/// How deeply operators may be nested. A chain of AND or of OR is one level, except in a
/// substitute.
inline constexpr std::size_t kRewriteDepthMax = 1000;

/// Replaces each occurrence of `target`, whatever the order of the operands of its AND and OR.
/// Errors: 54000, 54001.
SqlResult<std::string> RewriteQuery(std::string_view query, std::string_view target,
                                    std::string_view substitute);
/// The query with the operands of each AND and OR in the type's order. Error: 54001.
SqlResult<std::string> SortedQuery(std::string_view query);

}  // namespace coterie::sql::fts
