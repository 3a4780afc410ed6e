#include "runtime/cache_pool.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <numeric>
#include <vector>

#include "base/random.h"
#include "runtime/sim/simulation.h"
#include "runtime/sync.h"

namespace coterie::runtime {
namespace {

constexpr std::size_t kCacheMiB = std::size_t{1} << 20;
constexpr std::size_t kTestPool = 336 * kCacheMiB;

CacheDemand HungryCache(CacheKind kind) {
  return {.kind = kind, .use = {.bytes = kTestPool}, .recent = kTestPool};
}

TEST(CachePolicy, AKindGainsNothingFromMoreReactors) {
  std::vector<CacheDemand> caches(8, HungryCache(CacheKind::kRedisRecords));
  caches.push_back(HungryCache(CacheKind::kBlocks));
  const std::vector<std::size_t> sizes = DivideCachePool(kTestPool, caches);
  EXPECT_EQ(sizes.back() / kCacheMiB, 109U);
  EXPECT_EQ(sizes.front() / kCacheMiB, 28U);
}

TEST(CachePolicy, ALoadGetsIdleMemoryOnlyIfItCanFit) {
  const auto size_for = [](std::size_t wanted_mib) {
    const std::vector<CacheDemand> caches{
        {.kind = CacheKind::kRedisRecords, .use = {.wanted = wanted_mib * kCacheMiB}},
        {.kind = CacheKind::kBlocks, .use = {.bytes = kTestPool}}};
    return DivideCachePool(kTestPool, caches).front() / kCacheMiB;
  };
  EXPECT_EQ(size_for(200), 200U);
  EXPECT_EQ(size_for(2000), 5U);
}

TEST(CachePolicy, DrawnDemandsGetThePoolAndNoMore) {
  Random random(1);
  for (int round = 0; round < 5000; ++round) {
    const std::size_t pool = (48 * kCacheMiB) << random.Below(15);
    const auto draw = [&] { return random.Below(pool) >> random.Below(12); };
    std::vector<CacheDemand> caches(1 + random.Below(20));
    const std::size_t floor = CacheFloor(pool, caches.size());
    std::size_t least = 0;
    std::size_t asked = 0;
    for (CacheDemand& cache : caches) {
      cache = {.kind = static_cast<CacheKind>(random.Below(6)),
               .use = {.bytes = draw(), .wanted = draw()},
               .recent = draw(),
               .growth = draw()};
      cache.use.pinned = random.Below(cache.use.bytes + 1);
      least += cache.use.pinned + floor;
      asked += cache.use.bytes + cache.use.wanted + cache.growth;
    }
    const std::vector<std::size_t> sizes = DivideCachePool(pool, caches);
    const std::size_t sum = std::accumulate(sizes.begin(), sizes.end(), std::size_t{0});
    ASSERT_LE(sum, pool);
    ASSERT_GE(sum + caches.size(), pool);
    for (std::size_t i = 0; i < caches.size(); ++i) {
      const CacheUse& use = caches[i].use;
      ASSERT_TRUE(least > pool || sizes[i] >= use.pinned + floor) << round;
      ASSERT_TRUE(asked > pool / 8 * 7 || sizes[i] >= std::max(use.bytes, use.wanted)) << round;
    }
  }
}

/// A cache whose clients touch `rate` bytes a second, of `data` bytes in all.
struct ModelCache {
  ModelCache(World& world, CacheKind kind) : share(world, kind, this) {}
  CacheUse use() const { return state; }
  void Resize(std::size_t bytes) {
    capacity = bytes;
    const std::size_t kept = std::min(state.bytes, capacity);
    largest_eviction = std::max(largest_eviction, state.bytes - kept);
    state.bytes = kept;
  }
  void Load(std::size_t data_mib, std::size_t rate_mib) {
    data = data_mib * kCacheMiB;
    rate = rate_mib * kCacheMiB;
  }
  void Touch(std::size_t bytes) {
    state.touched += bytes;
    const std::size_t grown = std::max(state.bytes, std::min(state.bytes + bytes, data));
    overflowed = overflowed || grown > capacity;
    state.bytes = std::min(grown, capacity);
  }
  std::size_t mib() const { return state.bytes / kCacheMiB; }

  CacheUse state;
  std::size_t data = 0;
  std::size_t rate = 0;
  std::size_t capacity = 0;
  std::size_t largest_eviction = 0;
  bool overflowed = false;
  CacheShare share;
};

/// Two simulated nodes stand for two reactors.
class CachePoolTest : public ::testing::Test {
 protected:
  CachePoolTest() {
    const auto pool = NewCachePool(kTestPool);
    for (const char* host : {"10.0.0.1", "10.0.0.2"}) {
      const NodeHandle node = sim_.AddNode(host, host);
      sim_.Start(node, [](World& world) -> Task<void> { return Stay(&world); });
      World& world = sim_.world(node);
      world.caches().Join(pool);
      if (caches_.empty()) blocks_ = &caches_.emplace_back(world, CacheKind::kBlocks);
      for (const CacheKind kind : {CacheKind::kKeys, CacheKind::kCells, CacheKind::kRegisters}) {
        caches_.emplace_back(world, kind);
      }
      records_ = &caches_.emplace_back(world, CacheKind::kRedisRecords);
    }
    Pass(1s);
  }
  static Task<void> Stay(World* world) {
    Notification never(world->executor());
    co_await never.Wait();
  }
  /// Checks the bound all along.
  void Pass(Duration time) {
    for (; time > 0s; time -= 20ms) {
      sim_.RunFor(20ms);
      std::size_t all = 0;
      for (ModelCache& cache : caches_) {
        cache.Touch(cache.rate / 50);
        all += cache.state.bytes;
        ASSERT_LE(cache.largest_eviction, kCacheMiB / 2);
      }
      ASSERT_LE(all, kTestPool);
    }
  }

  Simulation sim_{{}};
  std::list<ModelCache> caches_;
  ModelCache* blocks_ = nullptr;
  ModelCache* records_ = nullptr;  // on the other reactor
};

TEST_F(CachePoolTest, ACacheAloneFillsThePoolWithoutEvictingAndKeepsItWhileIdle) {
  records_->Load(310, 100);
  Pass(4s);
  EXPECT_FALSE(records_->overflowed);
  records_->rate = 0;
  Pass(300s);
  EXPECT_EQ(records_->mib(), 310U);
}

TEST_F(CachePoolTest, BusyCachesShareByWeightAndANearlyIdleOneYields) {
  records_->Load(2000, 100);
  Pass(5s);
  blocks_->Load(2000, 100);
  Pass(5s);
  EXPECT_GE(blocks_->mib(), 105U);
  EXPECT_GE(records_->mib(), 210U);
  records_->rate = 10'000;
  Pass(40s);
  EXPECT_GE(blocks_->mib(), 310U);
}

TEST_F(CachePoolTest, ASmallBusyCacheTakesOnlyWhatItHolds) {
  blocks_->Load(2000, 100);
  Pass(5s);
  records_->Load(20, 500);
  Pass(10s);
  EXPECT_EQ(records_->mib(), 20U);
  EXPECT_GE(blocks_->mib(), 300U);
}

TEST_F(CachePoolTest, PinnedBytesStayUntilTheirCacheIsDestroyed) {
  records_->Load(200, 100);
  Pass(3s);
  records_->rate = 0;
  records_->state.pinned = 150 * kCacheMiB;
  blocks_->Load(2000, 100);
  Pass(100s);
  EXPECT_EQ(records_->mib(), 151U);
  caches_.pop_back();
  Pass(5s);
  EXPECT_GE(blocks_->mib(), 320U);
}

TEST_F(CachePoolTest, DrawnMixesStayWithinThePool) {
  Random random(2);
  for (int round = 0; round < 100; ++round) {
    for (ModelCache& cache : caches_) {
      cache.Load(random.Below(500), random.Chance(0.3) ? random.Below(1000) : 0);
    }
    ASSERT_NO_FATAL_FAILURE(Pass(random.Chance(0.5) ? 200ms : 5s));
  }
}

}  // namespace
}  // namespace coterie::runtime
