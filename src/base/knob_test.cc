#include "base/knob.h"

#include <gtest/gtest.h>

#include <set>
#include <utility>

namespace coterie {
namespace {

TEST(Knob, IsNormalWithoutASeed) { EXPECT_EQ(Knob("rows", 1000).value(), 1000U); }

// Seeds reach every pair of small values, so two knobs do not move together.
TEST(Knob, IsDrawnSmallAndIndependently) {
  constexpr Knob kRows("rows", 1000), kBytes("bytes", 500, 100);
  std::set<std::pair<std::size_t, std::size_t>> seen, expected;
  for (std::uint64_t seed = 1; seed <= 2000; ++seed)
    seen.emplace(kRows.DrawnBy(seed), kBytes.DrawnBy(seed));
  for (std::size_t rows = 1; rows <= 8; ++rows) {
    for (std::size_t bytes = 100; bytes <= 500; bytes += 100) expected.emplace(rows, bytes);
  }
  EXPECT_EQ(seen, expected);
}

}  // namespace
}  // namespace coterie
