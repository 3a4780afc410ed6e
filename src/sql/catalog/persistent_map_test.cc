#include "sql/catalog/persistent_map.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <utility>
#include <vector>

namespace coterie::sql {
namespace {

struct MapAndModel {
  PersistentMap<unsigned, unsigned> map;
  std::map<unsigned, unsigned> model;
};

std::vector<unsigned> DifferingModelKeys(const MapAndModel& a, const MapAndModel& b,
                                         unsigned keys) {
  std::vector<unsigned> out;
  for (unsigned key = 0; key < keys; ++key) {
    const bool in_a = a.model.contains(key);
    if (in_a != b.model.contains(key) || (in_a && a.model.at(key) != b.model.at(key)))
      out.push_back(key);
  }
  return out;
}

// Each copy behaves like a std::map of its own, whatever is done to the others.
TEST(PersistentMap, CopiesAgreeWithIndependentModels) {
  constexpr unsigned kKeys = 120;
  std::seed_seq seed{1};
  std::mt19937 random(seed);
  const auto draw = [&random](unsigned bound) { return static_cast<unsigned>(random() % bound); };
  std::vector<MapAndModel> copies(4);
  for (unsigned step = 0; step < 3000; ++step) {
    MapAndModel& one = copies[draw(4)];
    const MapAndModel& other = copies[draw(4)];
    const unsigned key = draw(kKeys);
    if (const unsigned action = draw(20); action == 0) {
      one = MapAndModel(other);
    } else if (action < 8) {
      one.map.Erase(key);
      one.model.erase(key);
    } else {
      one.map.Set(key, step);
      one.model[key] = step;
    }
    using Items = std::vector<std::pair<unsigned, unsigned>>;
    ASSERT_EQ(Items(other.map.begin(), other.map.end()),
              Items(other.model.begin(), other.model.end()));
    ASSERT_EQ(one.map.size(), one.model.size());
    const auto ceiling = one.model.lower_bound(key);
    ASSERT_EQ(one.map.Ceiling(key) == nullptr ? kKeys : *one.map.Ceiling(key),
              ceiling == one.model.end() ? kKeys : ceiling->first);
    ASSERT_EQ(one.map.DifferingKeys(other.map), DifferingModelKeys(one, other, kKeys));
  }
}

// Ascending keys, like OIDs, are the worst case of an unbalanced tree.
TEST(PersistentMap, AChangeAndItsDifferenceTakeLogarithmicSteps) {
  PersistentMap<unsigned, unsigned> before;
  for (unsigned key = 0; key < 20'000; ++key) before.Set(key, key);
  PersistentMapSteps steps;
  runtime::reactor_local<PersistentMapSteps> = &steps;
  PersistentMap<unsigned, unsigned> after = before;
  after.Set(20'000, 0);
  after.Erase(8191);
  EXPECT_EQ(after.DifferingKeys(before), (std::vector<unsigned>{8191, 20'000}));
  runtime::reactor_local<PersistentMapSteps> = nullptr;
  EXPECT_GT(steps.count, 0U);
  EXPECT_LT(steps.count, 300U);
}

// A loop sees the map as it was when it began.
TEST(PersistentMap, ALoopMayChangeTheMap) {
  PersistentMap<unsigned, unsigned> map;
  for (unsigned key = 0; key < 100; ++key) map.Set(key, key);
  unsigned visited = 0;
  for (const auto& [key, value] : map) {
    EXPECT_EQ(value, visited++);
    map.Erase(key + 1);
  }
  EXPECT_EQ(visited, 100U);
  EXPECT_EQ(map.size(), 1U);
}

}  // namespace
}  // namespace coterie::sql
