#pragma once

#include <algorithm>
#include <functional>

namespace coterie {

/// std::ranges::contains, which libstdc++ 12 lacks.
template <class Range, class Value, class Projection = std::identity>
bool RangeContains(const Range& range, const Value& value, Projection projection = {}) {
  return std::ranges::find(range, value, projection) != std::ranges::end(range);
}

}  // namespace coterie
