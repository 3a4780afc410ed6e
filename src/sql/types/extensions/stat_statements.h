#pragma once

#include <vector>

#include "sql/types/user_types.h"

namespace coterie::sql {

/// The columns of the view pg_stat_statements, and of pg_stat_statements_info.
const std::vector<Field>& StatStatementsColumns();
const std::vector<Field>& StatStatementsInfoColumns();

}  // namespace coterie::sql
