#include "sql/effects/consumed_offsets.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <set>

#include "base/random.h"

namespace coterie::sql {
namespace {

// Whatever the order of the calls, each answer is that of a plain set, or says that it is
// forgotten.
TEST(ConsumedOffsets, AgreeWithASet) {
  constexpr std::int64_t kOffsets = 3000;
  int forgotten = 0;
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    effects::Consumed consumed;
    std::set<std::int64_t> model;
    for (std::uint64_t call = 0; call < 60 * seed; ++call) {
      const auto begin = static_cast<std::int64_t>(random.Below(kOffsets));
      const auto end = begin + static_cast<std::int64_t>(random.Below(4));
      MarkConsumed(consumed, begin, end);
      for (std::int64_t offset = begin; offset < end; ++offset) model.insert(offset);
      ASSERT_LE(consumed.gaps_size(), 2 * static_cast<int>(kConsumedGapsMax));
    }
    std::int64_t first = consumed.forgotten();
    while (model.contains(first)) ++first;
    EXPECT_EQ(FirstUnconsumed(consumed), first);
    for (std::int64_t offset = 0; offset < kOffsets + 10; ++offset) {
      const Consumption found = ConsumptionOf(consumed, offset);
      forgotten += found == Consumption::kForgotten ? 1 : 0;
      if (found == Consumption::kForgotten && seed > 4) continue;
      ASSERT_EQ(found, model.contains(offset) ? Consumption::kConsumed : Consumption::kNotConsumed)
          << "seed " << seed << ", offset " << offset;
    }
  }
  EXPECT_GT(forgotten, 0);
}

}  // namespace
}  // namespace coterie::sql
