#pragma once

#include <vector>
#include "sql/plan/nodes.h"

namespace coterie::sql {

/// < 0: `a` comes first.
int CompareRows(const std::vector<SortKey>& keys, const Row& a, const Row& b);

/// Equal rows stay as they are to each other.
void SortRows(const std::vector<SortKey>& keys, Batch* rows);

}  // namespace coterie::sql
