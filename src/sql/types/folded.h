#pragma once

#include <cstdint>

#include "sql/types/function.h"

namespace coterie::sql {

/// What a RowFold says of one aggregate.
struct Folded {
  std::int64_t values = 0;  ///< that were not NULL
  Datum value{};
};
/// An accumulator that also takes what a RowFold made of later rows, as FoldingOf says.
class FoldingAccumulator : public Accumulator {
 public:
  virtual SqlStatus Take(const Folded& part) = 0;
};

}  // namespace coterie::sql
