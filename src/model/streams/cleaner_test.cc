// Claim: whoever reads a compacted log from its beginning ends with the same value of each key, and
// every record that is left is where it was.
#include "model/streams/cleaner.h"

#include <gtest/gtest.h>

#include <map>
#include <vector>

#include "base/random.h"
#include "model/streams/batch.h"
#include "model/streams/compression.h"
#include "model/streams/records.h"

namespace coterie::streams {
namespace {

using Values = std::map<std::string, std::string>;

/// What a reader has in the end; `at` is each record by its offset.
Values Fold(const std::vector<std::string>& batches, std::map<std::int64_t, std::string>* at) {
  Values values;
  for (const std::string& batch : batches) {
    const auto head = ReadHead(batch);
    EXPECT_TRUE(head && HasRightSum(batch));
    const auto plain = Decompressed(batch, 1u << 20);
    EXPECT_TRUE(plain.has_value());
    RecordReader records(*plain);
    std::int32_t seen = 0;
    for (; const auto record = records.Next(); ++seen) {
      const std::string key(*record->key);
      if (record->value) values[key] = *record->value;
      if (!record->value) values.erase(key);
      (*at)[head->base + record->offset_delta] =
          key + "=" + std::string(record->value.value_or("-"));
    }
    EXPECT_EQ(seen, head->records);
  }
  return values;
}

TEST(Cleaner, LeavesTheNewestOfEachKey) {
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    std::vector<std::string> batches;
    std::int64_t next = 0;
    for (int n = 0; n < 30; ++n) {
      std::vector<std::string> keys(1 + random.Below(5));
      std::vector<NewRecord> records;
      const std::string value = std::to_string(random.Below(1000));
      for (std::string& key : keys) {
        key = std::string(1, static_cast<char>('a' + random.Below(8)));
        records.push_back({.key = key, .time_ms = n});
        if (random.Chance(0.8)) records.back().value = value;
      }
      std::string plain = MakeBatch(records);
      const std::string like =
          MakeBatch(records, {.attributes = static_cast<std::uint16_t>(random.Below(5))});
      batches.push_back(CompressedAs(like, std::move(plain)));
      PlaceBatch(batches.back(), next, 1);
      next = ReadHead(batches.back())->next();
    }
    Cleaner cleaner;
    for (const std::string& batch : batches) ASSERT_TRUE(cleaner.Note(batch, false));
    std::vector<std::string> left;
    for (const std::string& batch : batches) {
      auto rest = cleaner.Clean(batch, false, random.Between(0, next));
      if (!rest) left.push_back(batch);
      if (rest && !rest->empty()) left.push_back(std::move(*rest));
    }
    std::map<std::int64_t, std::string> before;
    std::map<std::int64_t, std::string> after;
    ASSERT_EQ(Fold(batches, &before), Fold(left, &after)) << seed;
    EXPECT_LE(after.size(), 8u);
    for (const auto& [offset, record] : after) ASSERT_EQ(before.at(offset), record) << seed;
  }
}

}  // namespace
}  // namespace coterie::streams
