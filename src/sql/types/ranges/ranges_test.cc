#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/contains.h"
#include "sql/types/inverted/key_scheme.h"
#include "sql/types/names.h"
#include "sql/types/ranges/positions.h"
#include "sql/types/ranges/range_set.h"

namespace coterie::sql {
namespace {

constexpr Oid kInt4RangeType = 3904, kNumRangeType = 3906, kInt4MultirangeType = 4451;

/// The multirange of the positions of the bits that are set.
RangeSet SetOfBits(unsigned bits) {
  RangeSet set{.kind = BuiltInRangeKind(type_oid::kInt4)};
  for (std::int64_t at = 0; bits != 0; bits >>= 1U, ++at) {
    if ((bits & 1U) == 0) continue;
    set.ranges.push_back({.lower = {.value = Datum(at), .inclusive = true, .lower = true},
                          .upper = {.value = Datum(at + 1)}});
  }
  EXPECT_TRUE(Normalize(&set));
  return set;
}

/// All ranges with bounds among the values, of every kind.
std::vector<Datum> AllRangesBetween(Oid type, const std::vector<std::string>& values) {
  std::vector<Datum> out = {*FromText(type, -1, "empty", {})};
  for (const std::string& lower : values) {
    for (const std::string& upper : values) {
      for (const std::string_view brackets : {"[)", "(]", "[]", "()"}) {
        const auto range = FromText(
            type, -1, fmt::format("{}{},{}{}", brackets[0], lower, upper, brackets[1]), {});
        const auto is_same = [&](const Datum& known) { return known.text() == range->text(); };
        if (range && std::ranges::none_of(out, is_same)) out.push_back(*range);
      }
    }
  }
  return out;
}

// Claim: the operations on multiranges are those on sets of integers.
TEST(RangeSets, ActAsSetsOfTheirElements) {
  for (unsigned x = 0; x < 64; ++x) {
    for (unsigned y = 0; y < 64; ++y) {
      const RangeSet a = SetOfBits(x), b = SetOfBits(y);
      ASSERT_EQ(Overlap(a, b), (x & y) != 0) << x << " " << y;
      ASSERT_EQ(Contains(a, b), (y & ~x) == 0) << x << " " << y;
      ASSERT_EQ(PackRanges(Intersection(a, b)), PackRanges(SetOfBits(x & y))) << x << " " << y;
      ASSERT_EQ(PackRanges(Difference(a, b)), PackRanges(SetOfBits(x & ~y))) << x << " " << y;
    }
  }
}

// Claim: the locks of two spans conflict exactly if the spans overlap, and each span's are in one
// order with those of all others.
TEST(RangeLocks, ConflictExactlyIfTheSpansOverlap) {
  std::vector<std::pair<PositionSpan, SpanLocks>> all;
  for (std::uint64_t first = 0; first < 16; ++first) {
    for (std::uint64_t last = first; last < 16; ++last) {
      const PositionSpan span{.first = first, .last = last, .bits = 4};
      all.emplace_back(span, LocksOfSpan(span));
    }
  }
  const auto meets = [](const SpanLocks& a, const SpanLocks& b) {
    return std::ranges::any_of(a.exclusive, [&](const PositionCell& cell) {
      return RangeContains(b.exclusive, cell) || RangeContains(b.shared, cell);
    });
  };
  for (const auto& [a, of_a] : all) {
    std::vector<PositionCell> taken = of_a.shared;
    taken.insert(taken.end(), of_a.exclusive.begin(), of_a.exclusive.end());
    ASSERT_TRUE(std::ranges::is_sorted(taken));
    for (const auto& [b, of_b] : all)
      ASSERT_EQ(meets(of_a, of_b) || meets(of_b, of_a), a.first <= b.last && b.first <= a.last);
  }
  EXPECT_EQ(LocksOfSpan({.first = 0, .last = UINT64_MAX}).exclusive.size(), 65U);
  EXPECT_EQ(LocksOfSpan({.first = 1, .last = UINT64_MAX - 1}).exclusive.size(), 126U);
}

/// Returns how many pairs the index finds for `range_overlaps` although they do not overlap.
int ExpectIndexFindsAll(Oid type, const std::vector<Datum>& ranges) {
  const CallContext context;
  const Oid types[] = {type, type};
  std::vector<std::vector<std::string>> keys(ranges.size());
  for (std::size_t i = 0; i < ranges.size(); ++i)
    EXPECT_TRUE(kRangeKeys.add_keys(ranges[i], type, keys[i]));
  int needless = 0;
  for (const IndexedOperator& one : kRangeKeys.operators) {
    if (one.function.contains("multirange") || one.function.contains("elem")) continue;
    const Function& function = FunctionsNamed(one.function == "=" ? "range_eq" : one.function)[0];
    for (const Datum& operand : ranges) {
      const KeyQuery query =
          one.query({.value = operand, .type = type, .indexed_type = type, .context = context});
      for (std::size_t i = 0; i < ranges.size(); ++i) {
        Datum arguments[] = {operand, operand};
        arguments[one.indexed_argument] = ranges[i];
        const bool holds = function.call(arguments, types, context)->boolean();
        if (!holds && one.function != "range_overlaps") continue;
        const bool found = query.Matches(keys[i]);
        EXPECT_TRUE(found || !holds)
            << one.function << ToText(type, arguments[0], {}) << ToText(type, arguments[1], {});
        needless += found && !holds ? 1 : 0;
      }
    }
  }
  return needless;
}

// Claim: an index finds every range that an operator accepts, and for overlapping integers no
// other.
TEST(RangeKeys, FindEveryMatch) {
  EXPECT_EQ(ExpectIndexFindsAll(kInt4RangeType,
                                AllRangesBetween(kInt4RangeType, {"", "-9", "0", "7", "1024"})),
            0);
  ExpectIndexFindsAll(kNumRangeType,
                      AllRangesBetween(kNumRangeType, {"", "-1", "1.00000000000000000001",
                                                       "1.00000000000000000002"}));
}

// Claim: literals that are huge or nested, and truncated bytes, are refused.
TEST(RangeInputs, RefuseBadAndHugeValues) {
  const auto state_of = [](const SqlResult<Datum>& value) {
    return value ? std::string_view() : value.error().state;
  };
  EXPECT_EQ(state_of(FromText(kInt4RangeType, -1, std::string(1'000'000, '['), {})), "22P02");
  EXPECT_EQ(state_of(FromText(kInt4MultirangeType, -1, std::string(1'000'000, '{'), {})), "22P02");
  std::string many = "{(,)";
  for (std::size_t i = 0; i < kRangesInSetMax; ++i) many += ",(,)";
  EXPECT_EQ(state_of(FromText(kInt4MultirangeType, -1, many + "}", {})), "54000");
  EXPECT_EQ(state_of(FromBinary(kInt4MultirangeType, -1, "\xff\xff\xff\xff")), "08P01");
  const Datum value(PackRanges(SetOfBits(0b1011)));
  const std::string wire = ToBinary(kInt4MultirangeType, value);
  for (std::size_t size = 0; size < wire.size(); ++size)
    EXPECT_FALSE(FromBinary(kInt4MultirangeType, -1, wire.substr(0, size)));
  EXPECT_FALSE(IsPackedRanges(kInt4RangeType, value.text()));
  EXPECT_FALSE(IsPackedRanges(MultirangeOf(kNumRangeType), value.text()));
}

}  // namespace
}  // namespace coterie::sql
