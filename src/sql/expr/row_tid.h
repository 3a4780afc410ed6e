#pragma once

#include <string_view>

#include "sql/expr/expression.h"

namespace coterie::sql {

/// A row's ctid is these bytes and then its key, so it sorts between (0,1) and (0,2). A program
/// that reads a table by ranges of blocks therefore gets all rows once, in its first range.
inline constexpr std::string_view kFirstTid("\0\0\0\0\0\1", 6);

/// Whether it is the system column ctid. Its argument is the row's stored key, or a record of the
/// primary key's columns.
inline bool IsRowTid(const Expr& e) {
  return e.session != nullptr && e.routine == nullptr && e.session->name == "ctid";
}

}  // namespace coterie::sql
