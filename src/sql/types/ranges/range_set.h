#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/types/type.h"

// The values of range and multirange types. Both are a sorted list of ranges, of at most one for a
// range type, so they share their layout and their operators.

namespace coterie::sql {

inline constexpr std::size_t kRangesInSetMax = 1'000'000;

struct RangeBound {
  Datum value{};  ///< NULL: it is infinite, and then not inclusive
  bool inclusive = false;
  bool lower = false;

  bool infinite() const { return value.is_null(); }
};

/// It is never empty.
struct Range {
  RangeBound lower{.lower = true};
  RangeBound upper{};
};

/// What a value tells of its type, so that it can be compared and printed without the catalog.
struct RangeKind {
  Oid subtype = 0;        ///< its GenericTypeOf
  bool discrete = false;  ///< finite bounds are kept in the form [a,b)
  friend bool operator==(const RangeKind&, const RangeKind&) = default;
};
/// Of the built-in range type over `subtype`.
constexpr RangeKind BuiltInRangeKind(Oid subtype) {
  return {.subtype = subtype,
          .discrete = subtype == type_oid::kInt4 || subtype == type_oid::kInt8 ||
                      subtype == type_oid::kDate};
}

/// Its ranges ascend, and neither overlap nor touch. An empty set may lack its kind.
struct RangeSet {
  RangeKind kind{};
  std::vector<Range> ranges{};

  bool empty() const { return ranges.empty(); }
  // Require: it is not empty.
  const RangeBound& lower() const { return ranges.front().lower; }
  const RangeBound& upper() const { return ranges.back().upper; }
};

/// The stored layout, which is empty for an empty set. Otherwise it has the kind, and for each
/// range a byte of flags and its finite bounds, each as a length and what AppendValue writes.
std::string PackRanges(const RangeSet& set);
/// The empty set for bytes that are no such value.
RangeSet UnpackRanges(std::string_view value);
/// Whether UnpackRanges can read it as a value of the range or multirange type.
bool IsPackedRanges(Oid type, std::string_view value);

/// < 0, 0 or > 0, by the points at which they cut the subtype's values.
int CompareBounds(Oid subtype, const RangeBound& a, const RangeBound& b);
/// Whether no value lies between an upper and a lower bound, and none within both.
bool AreAdjacent(Oid subtype, const RangeBound& upper, const RangeBound& lower);
/// In canonical form; nullopt: it is empty. Errors: 22000, its bounds are reversed; 22003, 22008.
SqlResult<std::optional<Range>> MakeRange(RangeKind kind, Range range);
/// Sorts any ranges, and joins those that overlap or touch. Error: 54000.
SqlStatus Normalize(RangeSet* set);

// These require that two sets that are not empty have the same kind.

bool Overlap(const RangeSet& a, const RangeSet& b);
bool Contains(const RangeSet& outer, const RangeSet& inner);
RangeSet Intersection(const RangeSet& a, const RangeSet& b);
RangeSet Difference(const RangeSet& a, const RangeSet& b);

}  // namespace coterie::sql
