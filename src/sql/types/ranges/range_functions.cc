// The functions, operators and aggregates of ranges and multiranges.
#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/ranges/range_set.h"
#include "sql/types/times.h"

namespace coterie::sql {
namespace {

/// Values of a user's type name their subtype, so corrupt ones may disagree.
SqlStatus CheckSameRangeKind(const RangeSet& a, const RangeSet& b) {
  if (a.empty() || b.empty() || a.kind.subtype == b.kind.subtype) return {};
  return Refuse(state::kCorrupt, "range types do not match");
}

template <class Operation>
SqlResult<Datum> OnRangeSets(const Datum& left, const Datum& right, Operation operation) {
  RangeSet a = UnpackRanges(left.text()), b = UnpackRanges(right.text());
  COT_TRY(CheckSameRangeKind(a, b));
  return operation(a, b);
}

/// A test of two sets' outer bounds, which is false if either is empty.
template <class Test>
SqlResult<Datum> TestOuterBounds(const Datum& left, const Datum& right, Test test) {
  return OnRangeSets(left, right, [&](const RangeSet& a, const RangeSet& b) {
    return Datum(!a.empty() && !b.empty() && test(a.kind.subtype, a, b));
  });
}

bool LiesBefore(Oid subtype, const RangeSet& a, const RangeSet& b) {
  return CompareBounds(subtype, a.upper(), b.lower()) < 0;
}

Datum ContainsRangeSet(const RangeSet& outer, const RangeSet& inner) {
  return Datum(Contains(outer, inner));
}

SqlResult<Datum> ContainsRangeElement(const Datum& ranges, const Datum& element, Oid type) {
  const RangeSet set = UnpackRanges(ranges.text());
  const Oid subtype = GenericTypeOf(type);
  if (!set.empty() && set.kind.subtype != subtype)
    return Refuse(state::kCorrupt, "range types do not match");
  const RangeBound point{.value = element, .inclusive = true};
  return Datum(std::ranges::any_of(set.ranges, [&](const Range& range) {
    return CompareBounds(subtype, range.lower, point) <= 0 &&
           CompareBounds(subtype, point, range.upper) <= 0;
  }));
}

void AddRanges(RangeSet from, RangeSet* to) {
  if (to->empty()) to->kind = from.kind;
  std::ranges::move(from.ranges, std::back_inserter(to->ranges));
}

/// A set as a value of `type`. Error: 22000, a range type cannot hold it.
SqlResult<Datum> RangeResult(Oid type, const RangeSet& set, std::string_view operation) {
  if (IsRange(type) && set.ranges.size() > 1)
    return Refuse(state::kDataException,
                  fmt::format("result of range {} would not be contiguous", operation));
  if (set.ranges.size() > kRangesInSetMax)
    return Refuse(state::kTooLarge, "a multirange may have at most 1,000,000 ranges");
  return Datum(PackRanges(set));
}

/// The outer bound of a value; nullopt: it is empty.
std::optional<RangeBound> OuterBound(const Datum& value, bool lower) {
  RangeSet set = UnpackRanges(value.text());
  if (set.empty()) return std::nullopt;
  return std::move(lower ? set.ranges.front().lower : set.ranges.back().upper);
}

Datum HullOfRanges(RangeSet set) {
  if (!set.empty()) set.ranges = {{set.lower(), set.upper()}};
  return Datum(PackRanges(set));
}

/// The union or the intersection of a group's values that are not NULL.
class RangeAggregate final : public Accumulator {
 public:
  explicit RangeAggregate(bool unites) : unites_(unites) {}

  SqlStatus Add(Arguments arguments) override {
    if (arguments[0].is_null()) return {};
    return Take(UnpackRanges(arguments[0].text()), arguments[0].text().size());
  }
  SqlStatus Join(const Accumulator& later) override {
    const auto& other = static_cast<const RangeAggregate&>(later);
    return other.all_ ? Take(*other.all_, other.bound_bytes_) : SqlStatus();
  }
  SqlResult<Datum> Finish() const override {
    if (!all_) return Datum();
    RangeSet result = *all_;
    COT_TRY(Normalize(&result));
    return Datum(PackRanges(result));
  }
  std::size_t bytes() const override {
    return sizeof(*this) + bound_bytes_ + (all_ ? all_->ranges.size() * sizeof(Range) : 0);
  }

 private:
  static constexpr std::size_t kUnjoinedMin = 64;

  SqlStatus Take(RangeSet set, std::size_t bound_bytes) {
    if (all_) COT_TRY(CheckSameRangeKind(*all_, set));
    if (!unites_) {
      all_ = all_ ? Intersection(*all_, set) : std::move(set);
      bound_bytes_ = std::max(bound_bytes_, bound_bytes);
      return {};
    }
    AddRanges(std::move(set), all_ ? &*all_ : &all_.emplace());
    bound_bytes_ += bound_bytes;
    // Joining whenever the list has doubled keeps it near the size of the result.
    const std::size_t count = all_->ranges.size();
    if (count < (2 * joined_) + kUnjoinedMin) return {};
    COT_TRY(Normalize(&*all_));
    joined_ = all_->ranges.size();
    bound_bytes_ = bound_bytes_ / count * joined_;
    return {};
  }

  const bool unites_;
  std::optional<RangeSet> all_;  // a union's ranges are in no order beyond the first `joined_`
  std::size_t joined_ = 0;
  std::size_t bound_bytes_ = 0;
};

}  // namespace

namespace functions {

COT_SQL(LowerOfRange, "range_lower multirange_lower") {
  return OuterBound(a[0], true).value_or(RangeBound()).value;
}
COT_SQL(UpperOfRange, "range_upper multirange_upper") {
  return OuterBound(a[0], false).value_or(RangeBound()).value;
}
COT_SQL(RangeIsEmpty, "range_empty multirange_empty") { return Datum(a[0].text().empty()); }
COT_SQL(RangeIncludesLower, "range_lower_inc multirange_lower_inc") {
  return Datum(OuterBound(a[0], true).value_or(RangeBound()).inclusive);
}
COT_SQL(RangeIncludesUpper, "range_upper_inc multirange_upper_inc") {
  return Datum(OuterBound(a[0], false).value_or(RangeBound()).inclusive);
}
COT_SQL(RangeLacksLower, "range_lower_inf multirange_lower_inf") {
  const std::optional<RangeBound> bound = OuterBound(a[0], true);
  return Datum(bound && bound->infinite());
}
COT_SQL(RangeLacksUpper, "range_upper_inf multirange_upper_inf") {
  const std::optional<RangeBound> bound = OuterBound(a[0], false);
  return Datum(bound && bound->infinite());
}

COT_SQL(RangesOverlap,
        "range_overlaps range_overlaps_multirange multirange_overlaps_range "
        "multirange_overlaps_multirange") {
  return OnRangeSets(a[0], a[1],
                     [](const RangeSet& x, const RangeSet& y) { return Datum(Overlap(x, y)); });
}
COT_SQL(RangeContains,
        "range_contains range_contains_multirange multirange_contains_range "
        "multirange_contains_multirange") {
  return OnRangeSets(a[0], a[1], ContainsRangeSet);
}
COT_SQL(RangeIsContained,
        "range_contained_by range_contained_by_multirange multirange_contained_by_range "
        "multirange_contained_by_multirange") {
  return OnRangeSets(a[1], a[0], ContainsRangeSet);
}
COT_SQL(RangeContainsElement, "range_contains_elem multirange_contains_elem") {
  return ContainsRangeElement(a[0], a[1], types[1]);
}
COT_SQL(ElementIsInRange, "elem_contained_by_range elem_contained_by_multirange") {
  return ContainsRangeElement(a[1], a[0], types[0]);
}
COT_SQL(
    RangeIsBefore,
    "range_before range_before_multirange multirange_before_range multirange_before_multirange") {
  return TestOuterBounds(a[0], a[1], LiesBefore);
}
COT_SQL(RangeIsAfter,
        "range_after range_after_multirange multirange_after_range multirange_after_multirange") {
  return TestOuterBounds(a[1], a[0], LiesBefore);
}
COT_SQL(RangeEndsNoLater,
        "range_overleft range_overleft_multirange multirange_overleft_range "
        "multirange_overleft_multirange") {
  return TestOuterBounds(a[0], a[1], [](Oid subtype, const RangeSet& x, const RangeSet& y) {
    return CompareBounds(subtype, x.upper(), y.upper()) <= 0;
  });
}
COT_SQL(RangeBeginsNoEarlier,
        "range_overright range_overright_multirange multirange_overright_range "
        "multirange_overright_multirange") {
  return TestOuterBounds(a[0], a[1], [](Oid subtype, const RangeSet& x, const RangeSet& y) {
    return CompareBounds(subtype, x.lower(), y.lower()) >= 0;
  });
}
COT_SQL(RangesAreAdjacent,
        "range_adjacent range_adjacent_multirange multirange_adjacent_range "
        "multirange_adjacent_multirange") {
  return TestOuterBounds(a[0], a[1], [](Oid subtype, const RangeSet& x, const RangeSet& y) {
    return AreAdjacent(subtype, x.upper(), y.lower()) || AreAdjacent(subtype, y.upper(), x.lower());
  });
}

COT_SQL(UnionOfRanges, "range_union multirange_union") {
  return OnRangeSets(a[0], a[1], [&](RangeSet& x, RangeSet& y) -> SqlResult<Datum> {
    AddRanges(std::move(y), &x);
    COT_TRY(Normalize(&x));
    return RangeResult(types[0], x, "union");
  });
}
COT_SQL(IntersectionOfRanges,
        "range_intersect multirange_intersect range_intersect_agg_transfn "
        "multirange_intersect_agg_transfn") {
  return OnRangeSets(a[0], a[1], [&](const RangeSet& x, const RangeSet& y) {
    return RangeResult(types[0], Intersection(x, y), "intersection");
  });
}
COT_SQL(DifferenceOfRanges, "range_minus multirange_minus") {
  return OnRangeSets(a[0], a[1], [&](const RangeSet& x, const RangeSet& y) {
    return RangeResult(types[0], Difference(x, y), "difference");
  });
}
COT_SQL(MergeTwoRanges, "range_merge") {
  return OnRangeSets(a[0], a[1], [](RangeSet& x, RangeSet& y) -> SqlResult<Datum> {
    AddRanges(std::move(y), &x);
    COT_TRY(Normalize(&x));
    return HullOfRanges(std::move(x));
  });
}
COT_SQL(MergeMultirange, "range_merge_from_multirange") {
  return HullOfRanges(UnpackRanges(a[0].text()));
}
COT_SQL(UnnestMultirange, "multirange_unnest") {
  RangeSet set = UnpackRanges(a[0].text());
  std::vector<Datum> rows;
  rows.reserve(set.ranges.size());
  for (Range& range : set.ranges)
    rows.emplace_back(PackRanges({.kind = set.kind, .ranges = {std::move(range)}}));
  return ArrayOf(RangeOf(types[0]), std::move(rows));
}

/// Values of the built-in types are always canonical.
COT_SQL(CanonicalRange, "int4range_canonical int8range_canonical daterange_canonical") {
  return a[0];
}
COT_SQL(DistanceOfIntegerBounds, "int4range_subdiff int8range_subdiff daterange_subdiff") {
  return Datum(static_cast<double>(a[0].integer()) - static_cast<double>(a[1].integer()));
}
COT_SQL(DistanceOfTimestampBounds, "tsrange_subdiff tstzrange_subdiff") {
  return Datum((static_cast<double>(a[0].integer()) - static_cast<double>(a[1].integer())) /
               kMicrosecondsASecond);
}
COT_SQL(DistanceOfNumericBounds, "numrange_subdiff") {
  COT_ASSIGN(const FunctionCall minus, ResolveOperator("-", types[0], types[1]));
  COT_ASSIGN(const Datum distance, minus.function->call(a, types, context));
  return Cast(distance, types[0], type_oid::kFloat8, -1, CastContext::kExplicit, context);
}

COT_SQL_AGGREGATE(UniteRanges, "range_agg(anyrange) range_agg(anymultirange)") {
  return std::make_unique<RangeAggregate>(/*unites=*/true);
}
COT_SQL_AGGREGATE(IntersectRanges,
                  "range_intersect_agg(anyrange) range_intersect_agg(anymultirange)") {
  return std::make_unique<RangeAggregate>(/*unites=*/false);
}

}  // namespace functions
}  // namespace coterie::sql
