#pragma once

#include <vector>

#include "sql/plan/nodes.h"

namespace coterie::sql {

/// An abbreviation of a row's first sort key. Rows with different prefixes are in the order of
/// their prefixes, so most comparisons need not follow the pointers to the rows' values.
using SortPrefix = unsigned __int128;

/// All values but NULL have the same prefix, unless the key is an integer or is compared bytewise.
SortPrefix SortPrefixOf(const std::vector<SortKey>& keys, const Row& row);

}  // namespace coterie::sql
