#pragma once

#include <algorithm>

#include "sql/types/datum.h"

namespace coterie::sql {

/// Whether nodes of format version 10 lack the built-in function, so that no stored definition may
/// call it before the upgrade.
constexpr bool IsFunctionOfVersion11(Oid function) {
  constexpr Oid kAdded[] = {208,  222,  458,  459,  515,  516,  768,  769,  770,  771,  1138,
                            1139, 1219, 1236, 1237, 1830, 1840, 1841, 1842, 1962, 1963, 1964,
                            2515, 2516, 2804, 3154, 3156, 3181, 3182, 3183, 3184, 3185, 3186,
                            3204, 3205, 3209, 3218, 3475, 3490, 3491, 3546, 3547, 3960, 3961};
  return std::ranges::binary_search(kAdded, function);
}

}  // namespace coterie::sql
