#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

#include "sql/parse/parser.h"

namespace coterie::sql {

// Of expressions that the catalog keeps as text: checks, generated columns,
// and what indexes are over. They are about one table, so a name is a column's.

/// As TextOfExpression, of columns without their table's name: that may change.
SqlResult<std::string> TextOverTable(const Node* expression);
/// The columns that it names.
std::set<std::string> ColumnsIn(const std::string& expression);
/// The same expression after the column `from` is called `to`.
std::string WithColumnRenamed(std::string expression, std::string_view from, std::string_view to);
/// The same after its table `from` is called `to`. A bare name becomes a form that no column can
/// hide, unless `is_column` says that it means a column.
std::string WithWholeRowRenamed(std::string expression, std::string_view from, std::string_view to,
                                bool is_column);

}  // namespace coterie::sql
