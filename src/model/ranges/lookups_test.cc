#include "model/ranges/lookups.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/random.h"
#include "model/kv/key_cache.h"
#include "model/kv/test_support.h"
#include "model/ranges/layout.h"

namespace coterie::ranges {
namespace {

std::string DrawnLookupKey(Random& random) {
  return std::to_string(random.Below(20)) + std::string(random.Below(2), '\0');
}

/// Versions come in any order, as in a merge, and go singly or by range, as in a purge or a split.
storage::Batch DrawnChange(Random& random) {
  const std::string key = DrawnLookupKey(random);
  const std::string record = layout::VersionKey(key, clock::HybridTime(1 + random.Below(4)));
  const std::string value(random.Below(random.Below(8) == 0 ? 2000 : 20), 'v');
  storage::Batch batch;
  const std::uint64_t kind = random.Below(100);
  if (kind == 0) {
    batch.DeleteRange(kv::layout::KeyPrefix(key), layout::VersionsEnd({}));
  } else if (kind < 40) {
    batch.Put(record, layout::EncodeVersion({.removed = value.empty(), .value = value}));
  } else if (kind < 70) {
    batch.Delete(record);
  } else if (kind < 80) {
    batch.Put(layout::IntentKey(key), "");
  } else {
    batch.Delete(layout::IntentKey(key));
  }
  return batch;
}

TEST(Lookups, AnswerAsTheEngineDoes) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    kv::testing::MapEngine engine;
    const std::size_t budget = 1000 * seed;
    const auto memory = std::make_shared<kv::KeyCacheMemory>(budget);
    Lookups cached(memory, /*intents_max=*/12);
    ASSERT_TRUE(cached.Load(engine).has_value());
    for (int step = 0; step < 3000; ++step) {
      storage::Batch batch = DrawnChange(random);
      cached.Follow(batch);
      ASSERT_TRUE(engine.Write(std::move(batch)).has_value());
      if (step % 50 == 0) ASSERT_TRUE(cached.FindIntents().has_value());
      Lookups fresh(nullptr);
      ASSERT_TRUE(fresh.Load(engine).has_value());
      const std::string key = DrawnLookupKey(random);
      const NewestVersion& got = **cached.Newest(key);
      const NewestVersion& stored = **fresh.Newest(key);
      ASSERT_EQ(std::tie(got.at.value, got.removed, got.value, got.bytes),
                std::tie(stored.at.value, stored.removed, stored.value, stored.bytes));
      ASSERT_EQ(cached.IntentOn(key)->has_value(), fresh.IntentOn(key)->has_value());
      ASSERT_LE(memory->bytes(), budget);
    }
  }
}

std::string TableKey(std::uint64_t row) { return "table " + std::to_string(1000 + row); }

// Runs of intents come and go, and are too many to be listed.
TEST(Lookups, FindTheIntentsOfLargeWrites) {
  Random random(1);
  kv::testing::MapEngine engine;
  Lookups lookups(nullptr, /*intents_max=*/12);
  ASSERT_TRUE(lookups.Load(engine).has_value());
  std::set<std::string> intents;
  for (int step = 0; step < 2000; ++step) {
    const bool puts = random.Below(4) == 0;
    txn::Request request;
    storage::Batch batch;
    for (std::uint64_t row = random.Below(500), left = random.Below(80); left > 0; --left) {
      const std::string key = TableKey(row += 1 + (puts ? random.Below(2) : 0));
      request.mutable_resolve()->add_keys(key);
      puts ? batch.Put(layout::IntentKey(key), "") : batch.Delete(layout::IntentKey(key));
    }
    {
      const Lookups::Batched batched(lookups, request);
      for (const std::string& key : request.resolve().keys()) {
        ASSERT_EQ(lookups.IntentOn(key)->has_value(), intents.erase(key) == 1) << step;
        if (puts) intents.insert(key);
      }
    }
    lookups.Follow(batch);
    ASSERT_TRUE(engine.Write(std::move(batch)).has_value());
    txn::Span span;
    span.set_begin(TableKey(random.Below(600)));
    const auto first = intents.lower_bound(span.begin());
    ASSERT_EQ(*lookups.FirstIntentIn(span), first == intents.end() ? "" : *first) << step;
  }
}

}  // namespace
}  // namespace coterie::ranges
