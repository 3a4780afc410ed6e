#pragma once

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace coterie::redis {

/// 2,000 names in order, most of which share a prefix: a draw by prefix would favor the rest.
inline std::vector<std::string> SkewedNames() {
  std::vector<std::string> names = {"admin", "bob", "root"};
  for (int i = 10'003; i < 12'000; ++i) names.push_back("user:" + std::to_string(i));
  return names;
}

/// Makes 1,000 draws, each of which returns a reply with one of `names` in quotes. A fair draw
/// fails each check with a probability below 1e-6, and the caller's generator is seeded.
inline void ExpectUniform(const std::vector<std::string>& names,
                          const std::function<std::string()>& draw) {
  constexpr int kDraws = 1000;
  std::map<std::string, std::size_t> places;
  for (std::size_t i = 0; i < names.size(); ++i) places['"' + names[i] + '"'] = i;
  std::map<std::string, int> wins;
  std::array<int, 10> tenths{};
  for (int i = 0; i < kDraws; ++i) {
    const std::string drawn = draw();
    ASSERT_TRUE(places.contains(drawn)) << drawn;
    ASSERT_LE(++wins[drawn], 10) << drawn;
    ++tenths[places[drawn] * tenths.size() / names.size()];
  }
  const double expected = kDraws / 10.0;
  double chi_square = 0;
  for (const int count : tenths) chi_square += (count - expected) * (count - expected) / expected;
  EXPECT_LT(chi_square, 46);
  EXPECT_GT(wins.size(), 720U);  // 787 on average
}

}  // namespace coterie::redis
