#include "sql/types/ranges/range_set.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/coding.h"
#include "base/status.h"
#include "sql/types/forms.h"
#include "sql/types/names.h"
#include "sql/types/times.h"

namespace coterie::sql {
namespace {

// A range's flags have these two bits for its lower bound, and the next two for its upper bound.
constexpr unsigned kBoundIsFinite = 1U, kBoundIsInclusive = 2U, kBitsOfBound = 2U;

unsigned FlagsOfBound(const RangeBound& bound) {
  return bound.infinite() ? 0U : kBoundIsFinite | (bound.inclusive ? kBoundIsInclusive : 0U);
}

bool IsRangeOrMultirange(Oid type) { return IsRange(type) || IsMultirange(type); }

/// No subtype contains a range, but corrupt bytes could nest ranges without limit.
bool HoldsRange(Oid type, const Datum& value) {
  if (!value.is_array()) return !value.is_null() && IsRangeOrMultirange(RepresentationOf(type));
  const Array& parts = value.array();
  for (std::size_t i = 0; i < parts.elements.size(); ++i) {
    if (HoldsRange(parts.fields.empty() ? parts.element : parts.fields[i], parts.elements[i]))
      return true;
  }
  return false;
}

/// Reads the stored layout.
class PackedRanges {
 public:
  /// `shallow`: arrays and records are skipped, because reading those validates the ranges in them.
  PackedRanges(std::string_view bytes, bool shallow) : rest_(bytes) {
    const std::optional<std::uint64_t> head = GetVarint(rest_);
    kind_ = {.subtype = static_cast<Oid>(head.value_or(0) / 2),
             .discrete = head.value_or(0) % 2 == 1};
    const Form form = FormOf(kind_.subtype);
    skips_ = shallow && (form == Form::kArray || form == Form::kRecord);
    good_ = head && !rest_.empty() && !IsDomain(kind_.subtype) &&
            !IsRangeOrMultirange(kind_.subtype) && IsOrdered(kind_.subtype);
  }

  RangeKind kind() const { return kind_; }
  bool good() const { return good_; }
  /// False at the end, and when it is not good.
  bool Next(Range* range) {
    if (!good_ || rest_.empty()) return false;
    const unsigned flags = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    good_ = TakeBound(flags, &range->lower) && TakeBound(flags >> kBitsOfBound, &range->upper);
    return good_;
  }

 private:
  bool TakeBound(unsigned flags, RangeBound* bound) {
    if ((flags & kBoundIsFinite) == 0) return true;
    bound->inclusive = (flags & kBoundIsInclusive) != 0;
    const std::optional<std::uint64_t> size = GetVarint(rest_);
    if (!size || *size > rest_.size()) return false;
    std::string_view bytes = rest_.substr(0, *size);
    rest_.remove_prefix(*size);
    if (skips_) return true;
    SqlResult<Datum> value = TakeValue(kind_.subtype, bytes);
    if (!value || value->is_null() || HoldsRange(kind_.subtype, *value)) return false;
    bound->value = std::move(*value);
    return true;
  }

  std::string_view rest_;
  RangeKind kind_;
  bool skips_ = false;
  bool good_ = false;
};

/// Gives a bound of a discrete range the form of `[` or `)`.
SqlStatus MakeBoundCanonical(Oid subtype, RangeBound* bound) {
  if (bound->infinite() || bound->inclusive == bound->lower) return {};
  const std::int64_t value = bound->value.integer();
  if (subtype == type_oid::kDate) {
    if (!IsFiniteDate(value)) return {};
    if (!IsDateInRange(value + 1)) return Refuse(state::kDateRange, "date out of range");
  }
  if (subtype == type_oid::kInt4 && value == INT32_MAX) return OutOfRange<std::int32_t>();
  if (value == INT64_MAX) return OutOfRange<std::int64_t>();
  bound->value = Datum(value + 1);
  bound->inclusive = bound->lower;
  return {};
}

/// The bound on the other side of the same cut. Requires: it is finite.
RangeBound OppositeBound(const RangeBound& bound) {
  return {.value = bound.value, .inclusive = !bound.inclusive, .lower = !bound.lower};
}

}  // namespace

std::string PackRanges(const RangeSet& set) {
  std::string out, bytes;
  if (set.empty()) return out;
  PutVarint(out, (std::uint64_t{set.kind.subtype} * 2) + (set.kind.discrete ? 1 : 0));
  for (const Range& range : set.ranges) {
    out +=
        static_cast<char>(FlagsOfBound(range.lower) | (FlagsOfBound(range.upper) << kBitsOfBound));
    for (const RangeBound* const bound : {&range.lower, &range.upper}) {
      if (bound->infinite()) continue;
      bytes.clear();
      AppendValue(set.kind.subtype, bound->value, bytes);
      PutVarint(out, bytes.size());
      out += bytes;
    }
  }
  return out;
}

RangeSet UnpackRanges(std::string_view value) {
  if (value.empty()) return {};
  PackedRanges packed(value, /*shallow=*/false);
  RangeSet out{.kind = packed.kind()};
  for (Range range; packed.Next(&range); range = {}) out.ranges.push_back(std::move(range));
  return packed.good() ? std::move(out) : RangeSet();
}

bool IsPackedRanges(Oid type, std::string_view value) {
  if (value.empty()) return true;
  PackedRanges packed(value, /*shallow=*/true);
  const BuiltInRange* const known = FindBuiltInRange(type);
  if (known != nullptr ? packed.kind() != BuiltInRangeKind(known->subtype) : packed.kind().discrete)
    return false;
  std::size_t count = 0;
  for (Range range; packed.Next(&range);) ++count;
  return packed.good() && count <= (IsRange(type) ? 1 : kRangesInSetMax);
}

int CompareBounds(Oid subtype, const RangeBound& a, const RangeBound& b) {
  const auto end_of = [](const RangeBound& bound) {
    return !bound.infinite() ? 0 : bound.lower ? -1 : 1;
  };
  if (a.infinite() || b.infinite()) return end_of(a) - end_of(b);
  if (const int order = Compare(subtype, a.value, b.value)) return order;
  const auto side_of = [](const RangeBound& bound) {
    return bound.inclusive ? 0 : bound.lower ? 1 : -1;
  };
  return side_of(a) - side_of(b);
}

bool AreAdjacent(Oid subtype, const RangeBound& upper, const RangeBound& lower) {
  return !upper.infinite() && !lower.infinite() && upper.inclusive != lower.inclusive &&
         Compare(subtype, upper.value, lower.value) == 0;
}

SqlResult<std::optional<Range>> MakeRange(RangeKind kind, Range range) {
  for (RangeBound* const bound : {&range.lower, &range.upper})
    bound->inclusive = bound->inclusive && !bound->infinite();
  if (!range.lower.infinite() && !range.upper.infinite() &&
      Compare(kind.subtype, range.lower.value, range.upper.value) > 0) {
    return Refuse(state::kDataException,
                  "range lower bound must be less than or equal to range upper bound");
  }
  const auto is_empty = [&] { return CompareBounds(kind.subtype, range.lower, range.upper) > 0; };
  if (is_empty()) return std::nullopt;
  if (kind.discrete) {
    COT_TRY(MakeBoundCanonical(kind.subtype, &range.lower));
    COT_TRY(MakeBoundCanonical(kind.subtype, &range.upper));
    if (is_empty()) return std::nullopt;
  }
  return range;
}

SqlStatus Normalize(RangeSet* set) {
  const Oid subtype = set->kind.subtype;
  const auto precedes = [subtype](const Range& a, const Range& b) {
    const int order = CompareBounds(subtype, a.lower, b.lower);
    return (order != 0 ? order : CompareBounds(subtype, a.upper, b.upper)) < 0;
  };
  if (!std::ranges::is_sorted(set->ranges, precedes)) std::ranges::sort(set->ranges, precedes);
  std::vector<Range> joined;
  for (Range& range : set->ranges) {
    if (joined.empty() || (CompareBounds(subtype, joined.back().upper, range.lower) < 0 &&
                           !AreAdjacent(subtype, joined.back().upper, range.lower))) {
      joined.push_back(std::move(range));
      continue;
    }
    // Of equal bounds, such as 1.0 and 1.00, PostgreSQL keeps the later.
    Range& last = joined.back();
    if (CompareBounds(subtype, last.lower, range.lower) == 0) last.lower = std::move(range.lower);
    if (CompareBounds(subtype, last.upper, range.upper) <= 0) last.upper = std::move(range.upper);
  }
  set->ranges = std::move(joined);
  if (set->ranges.size() <= kRangesInSetMax) return {};
  return Refuse(state::kTooLarge, "a multirange may have at most 1,000,000 ranges");
}

bool Overlap(const RangeSet& a, const RangeSet& b) {
  const Oid subtype = a.kind.subtype;
  for (auto x = a.ranges.begin(), y = b.ranges.begin();
       x != a.ranges.end() && y != b.ranges.end();) {
    if (CompareBounds(subtype, x->upper, y->lower) < 0) {
      ++x;
    } else if (CompareBounds(subtype, y->upper, x->lower) < 0) {
      ++y;
    } else {
      return true;
    }
  }
  return false;
}

bool Contains(const RangeSet& outer, const RangeSet& inner) {
  const Oid subtype = outer.kind.subtype;
  auto around = outer.ranges.begin();
  for (const Range& range : inner.ranges) {
    while (around != outer.ranges.end() && CompareBounds(subtype, around->upper, range.upper) < 0)
      ++around;
    if (around == outer.ranges.end() || CompareBounds(subtype, around->lower, range.lower) > 0)
      return false;
  }
  return true;
}

RangeSet Intersection(const RangeSet& a, const RangeSet& b) {
  const Oid subtype = a.kind.subtype;
  RangeSet out{.kind = a.kind};
  for (auto x = a.ranges.begin(), y = b.ranges.begin();
       x != a.ranges.end() && y != b.ranges.end();) {
    const bool x_ends_first = CompareBounds(subtype, x->upper, y->upper) <= 0;
    const RangeBound& lower = CompareBounds(subtype, x->lower, y->lower) >= 0 ? x->lower : y->lower;
    const RangeBound& upper = x_ends_first ? x->upper : y->upper;
    if (CompareBounds(subtype, lower, upper) <= 0) out.ranges.push_back({lower, upper});
    ++(x_ends_first ? x : y);
  }
  return out;
}

RangeSet Difference(const RangeSet& a, const RangeSet& b) {
  const Oid subtype = a.kind.subtype;
  RangeSet out{.kind = a.kind};
  auto hole = b.ranges.begin();
  for (Range rest : a.ranges) {
    bool is_covered = false;
    for (; hole != b.ranges.end() && CompareBounds(subtype, hole->lower, rest.upper) <= 0; ++hole) {
      if (CompareBounds(subtype, hole->upper, rest.lower) < 0) continue;
      if (CompareBounds(subtype, rest.lower, hole->lower) < 0)
        out.ranges.push_back({rest.lower, OppositeBound(hole->lower)});
      is_covered = CompareBounds(subtype, hole->upper, rest.upper) >= 0;
      if (is_covered) break;  // the hole may reach into the next range too
      rest.lower = OppositeBound(hole->upper);
    }
    if (!is_covered) out.ranges.push_back(std::move(rest));
  }
  return out;
}

}  // namespace coterie::sql
