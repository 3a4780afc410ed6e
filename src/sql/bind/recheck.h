#pragma once

#include "sql/logical/node.h"

namespace coterie::sql {

/// Gives a kLock the steps that evaluate the FROM clause `from` again when a locked row has
/// changed. `selected`: the columns that the query uses above the lock.
void AddRechecks(const logical::Node& from, ColumnSet selected, logical::Node* lock);

}  // namespace coterie::sql
