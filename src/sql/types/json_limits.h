#pragma once

#include <cstddef>

#include "sql/types/json.h"

namespace coterie::sql {

/// Scalars and containers in one jsonb value. Each takes about 100 bytes in its tree.
inline constexpr std::size_t kJsonbValuesMax = 4'000'000;

/// Of a value inside `depth` containers that is number `values` of its document. Errors: 54001,
/// 54000.
inline SqlStatus CheckJsonShape(std::size_t depth, std::size_t values) {
  if (depth > std::size_t{kJsonDepthMax}) {
    return Refuse(state::kTooDeep, "stack depth limit exceeded");
  }
  if (values <= kJsonbValuesMax) return {};
  return Refuse(state::kTooLarge,
                fmt::format("jsonb value has more than {} elements", kJsonbValuesMax));
}

}  // namespace coterie::sql
