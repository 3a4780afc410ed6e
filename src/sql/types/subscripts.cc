#include "sql/types/subscripts.h"

#include <algorithm>
#include <array>
#include <vector>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace {

/// The subscripts of one dimension, both inclusive.
struct SubscriptRange {
  std::int64_t lower;
  std::int64_t upper;

  std::int64_t length() const { return upper - lower + 1; }
  bool Contains(const SubscriptRange& other) const {
    return other.lower >= lower && other.upper <= upper;
  }
};
using SubscriptRanges = std::vector<SubscriptRange>;

SubscriptRange RangeOfDimension(const Array::Dimension& dimension) {
  return {dimension.lower, std::int64_t{dimension.lower} + dimension.length - 1};
}

/// One range for each dimension. Requires: there are no more bounds than dimensions.
SubscriptRanges RangesOfSlice(const Array& array, std::span<const SliceBounds> bounds) {
  SubscriptRanges out;
  for (std::size_t i = 0; i < array.dimensions.size(); ++i) {
    SubscriptRange& range = out.emplace_back(RangeOfDimension(array.dimensions[i]));
    if (i < bounds.size() && bounds[i].lower) range.lower = *bounds[i].lower;
    if (i < bounds.size() && bounds[i].upper) range.upper = *bounds[i].upper;
  }
  return out;
}

/// Visits the offsets of the slice's elements in order. Requires: the array has them all.
template <class Visit>
void ForEachOffset(const Array& array, const SubscriptRanges& ranges, Visit visit,
                   std::size_t level = 0, std::int64_t offset = 0) {
  if (level == ranges.size()) return visit(static_cast<std::size_t>(offset));
  const Array::Dimension& dimension = array.dimensions[level];
  for (std::int64_t i = ranges[level].lower; i <= ranges[level].upper; ++i)
    ForEachOffset(array, ranges, visit, level + 1,
                  (offset * dimension.length) + i - dimension.lower);
}

/// The number of elements of an array with these dimensions. Error: 54000.
SqlResult<std::size_t> CountElements(std::span<const SubscriptRange> ranges,
                                     const CallContext& context) {
  constexpr auto kMost = static_cast<std::int64_t>(kElementsMax);
  std::int64_t count = 1;
  for (const SubscriptRange& range : ranges) {
    if (range.length() < 0 || range.length() > kMost || count * range.length() > kMost) {
      return Refuse(state::kTooLarge,
                    fmt::format("array size exceeds the maximum allowed ({})", kElementsMax));
    }
    if (range.upper >= INT32_MAX) {
      return Refuse(state::kTooLarge,
                    fmt::format("array lower bound is too large: {}", range.lower));
    }
    count *= range.length();
  }
  COT_TRY(CheckArrayBytes(static_cast<std::size_t>(count) * sizeof(Datum), context));
  return static_cast<std::size_t>(count);
}

Array::Dimension DimensionOfRange(const SubscriptRange& range) {
  return {static_cast<std::int32_t>(range.length()), static_cast<std::int32_t>(range.lower)};
}

/// Makes the array have all the ranges. Only one that is empty or has one dimension can grow.
SqlStatus GrowToRanges(Datum* value, Oid element_type, std::span<const SubscriptRange> ranges,
                       const CallContext& context) {
  if (value->is_null() || value->array().dimensions.empty()) {
    COT_ASSIGN(const std::size_t count, CountElements(ranges, context));
    Array array{.element = element_type, .elements = Row(count)};
    for (std::size_t i = 0; count > 0 && i < ranges.size(); ++i)
      array.dimensions.push_back(DimensionOfRange(ranges[i]));
    *value = Datum(std::move(array));
    return {};
  }
  const std::vector<Array::Dimension>& dimensions = value->array().dimensions;
  if (dimensions.size() != ranges.size())
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  if (std::ranges::equal(dimensions, ranges, &SubscriptRange::Contains, RangeOfDimension))
    return {};
  if (ranges.size() > 1) return Refuse(state::kSubscript, "array subscript out of range");
  const SubscriptRange old = RangeOfDimension(dimensions[0]);
  const SubscriptRange grown{std::min(old.lower, ranges[0].lower),
                             std::max(old.upper, ranges[0].upper)};
  COT_ASSIGN(const std::size_t count, CountElements({&grown, 1}, context));
  Array& array = value->OwnArray();
  array.elements.insert(array.elements.begin(), static_cast<std::size_t>(old.lower - grown.lower),
                        Datum());
  array.elements.resize(count);
  array.dimensions[0] = DimensionOfRange(grown);
  return {};
}

std::optional<std::size_t> OffsetOfElement(const Array& array,
                                           std::span<const std::int32_t> subscripts) {
  if (subscripts.empty() || subscripts.size() != array.dimensions.size()) return std::nullopt;
  std::int64_t offset = 0;
  for (std::size_t i = 0; i < subscripts.size(); ++i) {
    const Array::Dimension& dimension = array.dimensions[i];
    const std::int64_t within = std::int64_t{subscripts[i]} - dimension.lower;
    if (within < 0 || within >= dimension.length) return std::nullopt;
    offset = (offset * dimension.length) + within;
  }
  return static_cast<std::size_t>(offset);
}

SqlResult<SubscriptRanges> AssignedRanges(const Datum& array, std::span<const SliceBounds> bounds) {
  SubscriptRanges ranges;
  if (array.is_null() || array.array().dimensions.empty()) {
    for (const SliceBounds& one : bounds) {
      if (!one.lower || !one.upper)
        return Refuse(state::kSubscript, "array slice subscript must provide both boundaries");
      ranges.push_back({*one.lower, *one.upper});
    }
    return ranges;
  }
  if (bounds.size() > array.array().dimensions.size())
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  ranges = RangesOfSlice(array.array(), bounds);
  if (std::ranges::any_of(ranges, [](const SubscriptRange& one) { return one.length() <= 0; }))
    return Refuse(state::kSubscript, "upper bound cannot be less than lower bound");
  return ranges;
}

}  // namespace

Datum SliceOf(const Array& array, std::span<const SliceBounds> bounds) {
  Array out{.element = array.element};
  if (bounds.size() > array.dimensions.size() || bounds.empty()) return Datum(std::move(out));
  SubscriptRanges ranges = RangesOfSlice(array, bounds);
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    const SubscriptRange own = RangeOfDimension(array.dimensions[i]);
    ranges[i] = {std::max(ranges[i].lower, own.lower), std::min(ranges[i].upper, own.upper)};
    if (ranges[i].length() <= 0) return Datum(Array{.element = array.element});
    out.dimensions.push_back({.length = static_cast<std::int32_t>(ranges[i].length())});
  }
  ForEachOffset(array, ranges, [&](std::size_t at) { out.elements.push_back(array.elements[at]); });
  return Datum(std::move(out));
}

const Datum* ElementAt(const Array& array, std::span<const std::int32_t> subscripts) {
  const std::optional<std::size_t> offset = OffsetOfElement(array, subscripts);
  return offset ? &array.elements[*offset] : nullptr;
}

SqlStatus SetElement(Datum* array, Oid element_type, std::span<const std::int32_t> subscripts,
                     Datum value, const CallContext& context) {
  if (subscripts.empty() || subscripts.size() > kDimensionsMax)
    return Refuse(state::kSubscript, "wrong number of array subscripts");
  std::array<SubscriptRange, kDimensionsMax> ranges{};
  for (std::size_t i = 0; i < subscripts.size(); ++i) ranges[i] = {subscripts[i], subscripts[i]};
  COT_TRY(GrowToRanges(array, element_type, std::span(ranges).first(subscripts.size()), context));
  Array& own = array->OwnArray();
  own.elements[*OffsetOfElement(own, subscripts)] = std::move(value);
  return {};
}

SqlStatus SetSlice(Datum* array, Oid element_type, std::span<const SliceBounds> bounds,
                   const Array& source, const CallContext& context) {
  COT_ASSIGN(const SubscriptRanges ranges, AssignedRanges(*array, bounds));
  Datum changed = *array;  // `source` may be the array itself
  COT_TRY(GrowToRanges(&changed, element_type, ranges, context));
  COT_ASSIGN(const std::size_t count, CountElements(ranges, context));
  if (count > source.elements.size()) return Refuse(state::kSubscript, "source array too small");
  Array& own = changed.OwnArray();
  std::size_t next = 0;
  if (count > 0)
    ForEachOffset(own, ranges, [&](std::size_t at) { own.elements[at] = source.elements[next++]; });
  *array = std::move(changed);
  return {};
}

}  // namespace coterie::sql
