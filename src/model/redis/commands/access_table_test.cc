#include "model/redis/commands/access_table.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <string>

#include "model/redis/commands/cache_state.h"

namespace coterie::redis::ordered {
namespace {

CacheSettings WithPolicy(std::string_view policy) {
  CacheSettings settings;
  EXPECT_EQ(settings.Set("maxmemory-policy", policy), "");
  return settings;
}

AccessTable::Hash HashOfNumber(std::uint64_t number) {
  return AccessTable::HashOf("key:" + std::to_string(number));
}

// A script that deletes idle keys must never be told that a key in use is idle.
TEST(AccessTable, NeverOverstatesIdleTimesAndStaysWithinItsBound) {
  for (const std::size_t bytes_max : {std::size_t{1} << 10U, std::size_t{1} << 20U}) {
    Random random(bytes_max);
    Instant now;
    AccessTable table(now);
    table.Configure(WithPolicy("allkeys-lru"), bytes_max);
    std::map<std::uint64_t, Instant> used_at;
    int exact = 0;
    int asked = 0;
    for (int step = 0; step < 20'000; ++step) {
      now += 10ms * random.Between(0, 3);
      table.Advance(now);
      const std::uint64_t key = random.Below(2000);
      const auto found = used_at.find(key);
      if (found != used_at.end()) {
        const Duration idle = table.IdleTime(HashOfNumber(key));
        ASSERT_LE(idle, now - found->second) << "step " << step;
        exact += idle == now - found->second ? 1 : 0;
        ++asked;
      }
      if (random.Chance(0.1)) {
        table.Forget(HashOfNumber(key));
        used_at.erase(key);
      } else {
        table.Touch(HashOfNumber(key), false);
        used_at[key] = now;
      }
      ASSERT_LE(table.bytes(), bytes_max);
    }
    EXPECT_EQ(exact > asked * 0.99, bytes_max > 1024) << exact << " of " << asked;
  }
}

TEST(AccessTable, KeepsFrequentKeysThroughAScanOfOthers) {
  AccessTable table{Instant()};
  table.Configure(WithPolicy("allkeys-lfu"), std::size_t{16} << 10U);
  for (std::uint64_t i = 0; i < 1000; ++i) table.Touch(HashOfNumber(i / 10), false);
  for (std::uint64_t i = 100; i < 50'000; ++i) table.Touch(HashOfNumber(i), false);
  for (std::uint64_t i = 0; i < 100; ++i) {
    EXPECT_GT(table.Frequency(HashOfNumber(i)), AccessTable::kInitialFrequency) << i;
  }
}

// The counter reaches n after about 5 (n - 5)^2 accesses.
TEST(AccessTable, FrequenciesGrowLogarithmicallyAndDecay) {
  AccessTable table{Instant()};
  table.Configure(WithPolicy("allkeys-lfu"), std::size_t{1} << 20U);
  for (int i = 0; i < 12'500; ++i) table.Touch(1, false);
  const int frequency = table.Frequency(1);
  EXPECT_NEAR(frequency, 55, 12);
  table.Advance(Instant() + 180s);
  EXPECT_EQ(table.Frequency(1), frequency - 3);
  table.Advance(Instant() + 36'000s);
  EXPECT_EQ(table.Frequency(1), 0);
}

TEST(AccessTable, ThresholdCountsUnknownKeysAsTheColdest) {
  constexpr std::uint64_t kKeys = 5000;
  AccessTable table{Instant()};
  table.Configure(WithPolicy("allkeys-lru"), std::size_t{1} << 20U);
  for (std::uint64_t i = 0; i < kKeys; ++i) {
    table.Advance(Instant() + (10ms * i));
    table.Touch(HashOfNumber(i), false);
  }
  EXPECT_NEAR(static_cast<double>(table.Threshold(0.2, kKeys)), 0.8 * kKeys, 0.08 * kKeys);
  EXPECT_EQ(table.Threshold(0.2, 2 * kKeys), AccessTable::kUnknown);
}

TEST(CacheState, EventsRepeatAccessesAndBadOnesAreRefused) {
  CacheState here{Instant()};
  CacheState there{Instant()};
  here.Configure({}, 0);
  there.Configure({}, 0);
  there.accesses.Touch(AccessTable::HashOf("key"), false);
  here.NoteRemoval("key");
  const std::string events = here.TakeEvents().encoded;
  EXPECT_FALSE(there.ApplyEvents(events.substr(0, 3)));
  EXPECT_FALSE(there.ApplyEvents("\x7f" + events.substr(1)));
  EXPECT_EQ(there.accesses.size(), 1U);
  EXPECT_TRUE(there.ApplyEvents(events));
  EXPECT_EQ(there.accesses.size(), 0U);
  for (int i = 0; i < 100'000; ++i) here.NoteRemoval(std::to_string(i));
  const CacheState::Events many = here.TakeEvents();
  EXPECT_FALSE(many.complete);
  EXPECT_LT(many.encoded.size(), 20'000U);
}

}  // namespace
}  // namespace coterie::redis::ordered
