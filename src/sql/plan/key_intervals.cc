#include "sql/plan/key_intervals.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/prefix_end.h"
#include "sql/catalog/index_key.h"
#include "sql/mutants.h"
#include "sql/types/times.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Where a value of another type lies among those of a part that is held as an integer: all below
/// `low` are less, and all above `high` are greater.
struct ValueBracket {
  __int128 low;
  __int128 high;
  bool exact = true;  ///< all from `low` to `high`, if there are any, are equal to it
};

/// Local times do not sort as the moments that they mean where clocks are changed, so all offsets
/// of the days around the moment count.
std::optional<ValueBracket> LocalTimesAround(std::int64_t moment, std::string_view zone) {
  constexpr int kDays = 2;
  std::int64_t least = INT64_MAX, most = INT64_MIN;
  for (int day = -kDays; day <= kDays; ++day) {
    const std::int64_t shift = day * kMicrosecondsADay;
    const SqlResult<std::int64_t> local = ToLocal(zone, moment + shift);
    if (!local) return std::nullopt;
    least = std::min(least, *local - shift);
    most = std::max(most, *local - shift);
  }
  return ValueBracket{.low = least, .high = most, .exact = least == most};
}

/// Nullopt: the value is too near the end of time to tell.
std::optional<ValueBracket> BracketOfTime(Oid part, Oid type, std::int64_t time,
                                          std::string_view zone) {
  if (type == type_oid::kDate) {
    const SqlResult<std::int64_t> start = StartOfDay(time);
    if (!start) return std::nullopt;
    time = *start;
  }
  if (!IsFiniteTimestamp(time)) {
    if (part == type_oid::kDate) time = time > 0 ? kDateInfinity : kDateMinusInfinity;
    return ValueBracket{.low = time, .high = time};
  }
  if (part == type_oid::kTimestamptz) {
    const SqlResult<std::int64_t> moment = FromLocal(zone, time);
    if (!moment) return std::nullopt;
    return ValueBracket{.low = *moment, .high = *moment};
  }
  std::optional<ValueBracket> out = ValueBracket{.low = time, .high = time};
  if (type == type_oid::kTimestamptz) out = LocalTimesAround(time, zone);
  if (out && part == type_oid::kDate) {
    const Moment first = MomentOf(static_cast<std::int64_t>(out->low));
    out->low = first.day + (first.time > 0 ? 1 : 0);
    out->high = MomentOf(static_cast<std::int64_t>(out->high)).day;
  }
  return out;
}

std::int64_t GreatestOfType(Oid type) {
  if (type == type_oid::kInt2) return INT16_MAX;
  return type == type_oid::kInt4 || type == type_oid::kDate ? INT32_MAX : INT64_MAX;
}

class IntervalBuilder {
 public:
  explicit IntervalBuilder(const KeyPart& part) : part_(part) {}

  void AddPoint(const Datum& value) {
    std::string begin = Encoded(value), end = PrefixEnd(begin);
    out_.push_back(
        {.begin = std::move(begin), .end = std::move(end), .point = true, .null = value.is_null()});
  }

  void AddAllButNull() { AddBetween({}, {}); }

  void AddComparison(Comparison comparison, const Datum& value, Oid time_type,
                     std::string_view zone) {
    if (value.is_null()) return;
    if (time_type != 0) {
      const auto bracket = BracketOfTime(part_.type, time_type, value.integer(), zone);
      return bracket ? AddAround(comparison, *bracket) : AddAllButNull();
    }
    if (!FitsKeyPart(part_, value))
      return AddAround(comparison, {.low = value.integer(), .high = value.integer()});
    if (comparison == Comparison::kEqual) return AddPoint(value);
    const Edge edge{.value = &value,
                    .inclusive = comparison == Comparison::kLessEqual ||
                                 comparison == Comparison::kGreaterEqual};
    if (comparison != Comparison::kGreater && comparison != Comparison::kGreaterEqual)
      AddBetween({}, edge);
    if (comparison != Comparison::kLess && comparison != Comparison::kLessEqual)
      AddBetween(edge, {});
  }

  /// `bounds`: pairs of an inclusive and an exclusive one.
  void AddRanges(const Row& bounds) {
    for (std::size_t i = 0; i + 1 < bounds.size(); i += 2)
      AddBetween({.value = &bounds[i]}, {.value = &bounds[i + 1], .inclusive = false});
  }

  std::vector<KeyInterval> Finish() && {
    if (out_.size() <= 1) return std::move(out_);
    std::ranges::sort(out_, {}, &KeyInterval::begin);
    std::vector<KeyInterval> merged;
    for (KeyInterval& one : out_) {
      if (merged.empty() || merged.back().end <= one.begin) {
        merged.push_back(std::move(one));
      } else if (merged.back().end < one.end) {
        merged.back().end = std::move(one.end);
      }
    }
    return merged;
  }

 private:
  struct Edge {
    const Datum* value = nullptr;  ///< null: the last value that is not NULL
    bool inclusive = true;
  };

  std::string Encoded(const Datum& value) const {
    std::string out;
    AppendIndexKey(part_.type, value, part_.descending, part_.nulls_reversed, out);
    return out;
  }

  // A part without NULLs is read to its very end, so that the span joins the next one.
  void AddBetween(Edge first, Edge last) {
    if (part_.descending) std::swap(first, last);
    const bool avoids_nulls = !part_.not_null && !COT_SQL_MUTANT(kRangesHaveNulls);
    const bool nulls_first = part_.descending != part_.nulls_reversed;
    KeyInterval one{.begin = {}, .end = std::string(KeyInterval::kBehindAll)};
    if (first.value != nullptr) {
      one.begin = first.inclusive ? Encoded(*first.value) : PrefixEnd(Encoded(*first.value));
    } else if (avoids_nulls && nulls_first) {
      one.begin = PrefixEnd(Encoded(Datum()));
    }
    if (last.value != nullptr) {
      one.end = last.inclusive ? PrefixEnd(Encoded(*last.value)) : Encoded(*last.value);
    } else if (avoids_nulls && !nulls_first) {
      one.end = Encoded(Datum());
    }
    if (one.begin < one.end) out_.push_back(std::move(one));
  }

  void AddAround(Comparison comparison, const ValueBracket& bracket) {
    using enum Comparison;
    const __int128 greatest = GreatestOfType(part_.type);
    __int128 low = -greatest - 1, high = greatest;
    if (comparison == kEqual || comparison == kGreater || comparison == kGreaterEqual)
      low = std::max(low, comparison == kGreater && bracket.exact ? bracket.high + 1 : bracket.low);
    if (comparison == kEqual || comparison == kLess || comparison == kLessEqual)
      high = std::min(high, comparison == kLess && bracket.exact ? bracket.low - 1 : bracket.high);
    if (low > high) return;
    const Datum first(static_cast<std::int64_t>(low)), last(static_cast<std::int64_t>(high));
    AddBetween({.value = &first}, {.value = &last});
  }

  const KeyPart& part_;
  std::vector<KeyInterval> out_;
};

}  // namespace

std::vector<KeyInterval> IntervalsOfTest(const KeyTest& test, const KeyPart& part,
                                         const Datum& value, std::string_view zone) {
  IntervalBuilder out(part);
  switch (test.kind) {
    case KeyTest::Kind::kIsNull:
      out.AddPoint(Datum());
      break;
    case KeyTest::Kind::kIsNotNull:
      out.AddAllButNull();
      break;
    case KeyTest::Kind::kNotDistinct:
      if (value.is_null() || FitsKeyPart(part, value)) out.AddPoint(value);
      break;
    case KeyTest::Kind::kCompare:
      out.AddComparison(test.comparison, value, test.time_type, zone);
      break;
    case KeyTest::Kind::kAny:
      if (value.is_boolean()) out.AddAllButNull();  // see Expr::lookup_type
      if (!value.is_array()) break;
      for (const Datum& element : value.array().elements)
        out.AddComparison(Comparison::kEqual, element, test.time_type, zone);
      break;
    case KeyTest::Kind::kRanges:
      if (!value.is_null()) out.AddRanges(value.array().elements);
      break;
  }
  return std::move(out).Finish();
}

std::vector<KeyInterval> IntersectIntervals(const std::vector<KeyInterval>& a,
                                            const std::vector<KeyInterval>& b) {
  std::vector<KeyInterval> out;
  for (auto left = a.begin(), right = b.begin(); left != a.end() && right != b.end();) {
    const std::string& begin = std::max(left->begin, right->begin);
    const std::string& end = std::min(left->end, right->end);
    // No encoded value is the beginning of another, so no edge lies within a point.
    if (begin < end) {
      out.push_back({.begin = begin,
                     .end = end,
                     .point = left->point || right->point,
                     .null = left->null || right->null});
    }
    ++(left->end < right->end ? left : right);
  }
  return out;
}

bool FitsKeyPart(const KeyPart& part, const Datum& value) {
  if (part.type == type_oid::kInt2) return std::in_range<std::int16_t>(value.integer());
  return part.type != type_oid::kInt4 || std::in_range<std::int32_t>(value.integer());
}

}  // namespace coterie::sql
