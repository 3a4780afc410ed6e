#include "model/kv/dirty_order.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <set>
#include <string>

#include "model/kv/dirty_records.h"

namespace coterie::kv {
namespace {

/// Keys share prefixes of many lengths, and differ in trailing zeros, which abbreviations hide.
std::string DrawDirtyKey(std::mt19937& random) {
  std::string key(random() % 3 * 70, 'p');
  for (auto n = random() % 12; n > 0; --n) key += std::string("\0\0a\xff", 4)[random() % 4];
  return key;
}

std::string KeyAt(const DirtyOrder::Place& place) {
  return place.row() == nullptr ? "end" : std::string(place.row()->key());
}

TEST(DirtyOrder, AgreesWithASetWhileItGrowsAndShrinks) {
  std::seed_seq seed{1};
  std::mt19937 random(seed);
  DirtyRecords records(std::make_shared<KeyCacheMemory>(std::size_t{1} << 30));
  const DirtyOrder& order = records.order();
  std::set<std::string> model;
  const auto key_at = [&model](auto at) { return at == model.end() ? "end" : *at; };
  for (int step = 0; step < 24'000; ++step) {
    const std::string key = DrawDirtyKey(random);
    const auto expected = model.lower_bound(key);
    const DirtyOrder::Place place = order.LowerBound(key);
    ASSERT_EQ(KeyAt(place), key_at(expected));
    ASSERT_EQ(KeyAt(order.Previous(place)),
              expected == model.begin() ? "end" : *std::prev(expected));
    if (place.row() != nullptr) ASSERT_EQ(KeyAt(order.Next(place)), key_at(std::next(expected)));
    const bool grows = step % 12'000 < 4'000;
    if (grows && model.insert(key).second) {
      records.Add(key);
    } else if (!grows && place.row() != nullptr) {
      records.Remove(*place.row());
      model.erase(expected);
    }
    ASSERT_EQ(order.size(), model.size());
  }
}

}  // namespace
}  // namespace coterie::kv
