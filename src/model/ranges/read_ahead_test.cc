#include "model/ranges/read_ahead.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/layout.h"

namespace coterie::ranges {
namespace {

/// Some keys are prefixes of others, and some have a zero byte, which versions escape.
std::string DrawnKey(Random& random, std::uint64_t keys) {
  const std::string key = fmt::format("{}", random.Below(keys));
  return random.Below(4) == 0 ? key + '\0' : key;
}

void FillWithDrawnRecords(storage::Engine& engine, Random& random, std::uint64_t keys) {
  storage::Batch batch;
  for (std::uint64_t n = 1; n <= keys; ++n) {
    batch.Put(layout::VersionKey(DrawnKey(random, keys), clock::HybridTime(n)), std::to_string(n));
    if (n % 3 == 0) batch.Put(layout::IntentKey(DrawnKey(random, keys)), std::to_string(n));
  }
  ASSERT_TRUE(engine.Write(std::move(batch)).has_value());
}

std::string ValueOrNone(const ReadAhead::Record& record) { return record ? record->value : "none"; }

TEST(ReadAhead, FindsWhatLookupsFindOrNothing) {
  int read = 0;
  int left = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    Random random(seed);
    const std::uint64_t keys = seed % 2 == 0 ? 200 : 2000;
    kv::testing::MapEngine engine;
    FillWithDrawnRecords(engine, random, keys);
    std::set<std::string> wanted;
    while (wanted.size() < 64) wanted.insert(DrawnKey(random, keys));
    txn::Request request;
    for (const std::string& key : wanted) request.mutable_resolve()->add_keys(key);
    ReadAhead ahead(request);
    ahead.ReadIntents(engine);
    ahead.ReadVersions(engine);
    for (const std::string& key : wanted) {
      if (const ReadAhead::Record* const intent = ahead.Intent(key)) {
        EXPECT_EQ(ValueOrNone(*intent),
                  engine.Get(layout::IntentKey(key), nullptr)->value_or("none"));
      }
      const ReadAhead::Record* const version = ahead.NewestVersion(key);
      ++(version == nullptr ? left : read);
      if (version == nullptr) continue;
      EXPECT_EQ(ValueOrNone(*version),
                ValueOrNone(*engine.FirstVersion(kv::layout::KeyPrefix(key))));
    }
    EXPECT_EQ(ahead.NewestVersion("5 is not asked for"), nullptr);
  }
  EXPECT_GT(read, 1000);  // neighbours
  EXPECT_GT(left, 500);   // keys that are far apart
}

TEST(ReadAhead, IgnoresKeysThatAreNotInOrder) {
  txn::Request request;
  for (int n = 999; n > 900; --n) request.mutable_resolve()->add_keys(std::to_string(n));
  EXPECT_TRUE(ReadAhead(request).empty());
}

}  // namespace
}  // namespace coterie::ranges
