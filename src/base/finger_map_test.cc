#include "base/finger_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>

#include "base/random.h"

namespace coterie {
namespace {

TEST(FingerMap, BehavesAsAnOrderedMap) {
  Random random(1);
  FingerMap<int> map;
  std::map<std::string, int> model;
  std::uint64_t position = 0;
  for (int step = 0; step < 50'000; ++step) {
    position = (position + random.Below(random.Below(4) == 0 ? 30 : 3)) % 30;
    const std::string key = std::to_string(10 + position);
    const std::uint64_t kind = random.Below(100);
    if (kind == 0) {
      map.erase(map.lower_bound(key), map.end());
      model.erase(model.lower_bound(key), model.end());
    } else if (kind == 1) {
      FingerMap<int> moved(std::move(map));
      map = std::move(moved);
    } else if (kind < 30) {
      ASSERT_EQ(map.try_emplace(key, step).second, model.try_emplace(key, step).second);
    } else if (kind < 50) {
      map.erase(key);
      model.erase(key);
    } else {
      ASSERT_EQ(std::distance(map.begin(), map.lower_bound(key)),
                std::distance(model.begin(), model.lower_bound(key)));
      ASSERT_EQ(map.contains(key), model.contains(key));
    }
    ASSERT_TRUE(std::ranges::equal(map, model));
  }
}

}  // namespace
}  // namespace coterie
