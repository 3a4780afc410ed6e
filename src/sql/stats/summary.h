#pragma once

#include <cstddef>

#include "sql/stats/record.h"

namespace coterie::sql {

/// One column of a sample.
struct ColumnSample {
  Row values{};  ///< in the order of their rows' keys; neither NULL nor too wide
  std::size_t nulls = 0;
  std::size_t too_wide = 0;  ///< they are taken to differ from all others
  std::size_t bytes = 0;     ///< of all values, too wide ones included
};

struct SummaryLimits {
  std::size_t target = 0;  ///< common values, and buckets of the histogram
  std::size_t bytes = 0;   ///< of those values together
};

/// Haas and Stokes' estimator Duj1: `seen` values, `once` of them in one row only, in `n` of
/// `total` rows.
double EstimateDistinct(double seen, double once, double n, double total);

/// Fills in `out`, whose type is set, from a uniform sample of a table of `rows` rows.
void Summarize(const ColumnSample& sample, double rows, SummaryLimits limits,
               ColumnStatistics* out);

}  // namespace coterie::sql
