#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "sql/types/ranges/range_set.h"

// Ranges of any subtype as spans of unsigned integers, for the interval tree of an index and for
// the locks of an exclusion constraint. Ranges that overlap have spans that overlap. The converse
// holds for integers, dates, timestamps and floats.

namespace coterie::sql {

struct PositionSpan {
  std::uint64_t first = 0;
  std::uint64_t last = 0;  ///< inclusive
  unsigned bits = 64;      ///< of all positions of the subtype

  std::uint64_t max() const { return UINT64_MAX >> (64U - bits); }
};

/// From the lowest to the highest bound. Index keys depend on it. Requires: the set is not empty.
PositionSpan PositionsOf(const RangeSet& set);

/// A node of the binary tree over all positions, which covers those that have the same `depth`
/// leading bits as `first`. They sort in preorder.
struct PositionCell {
  std::uint64_t first = 0;
  unsigned depth = 0;
  friend auto operator<=>(const PositionCell&, const PositionCell&) = default;
};

/// Locks on cells that conflict exactly if their spans overlap. All shared cells precede the
/// exclusive ones, so two transactions that each lock one span in that order cannot deadlock.
struct SpanLocks {
  std::vector<PositionCell> shared;
  std::vector<PositionCell> exclusive;
};
SpanLocks LocksOfSpan(const PositionSpan& span);

}  // namespace coterie::sql
