#pragma once

#include <string_view>

#include "sql/parse/tree.h"

namespace coterie::sql {

/// The words for a definition that PostgreSQL refuses in a transaction block; "": it is another.
std::string_view OutsideBlockOnly(const Node& statement);

}  // namespace coterie::sql
