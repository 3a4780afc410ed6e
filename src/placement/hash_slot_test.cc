#include "placement/hash_slot.h"

#include <gtest/gtest.h>

#include "placement/cluster_map.h"

namespace coterie::placement {
namespace {

// The first is the check value of CRC-16/XMODEM, and the others are what Redis answers.
TEST(HashSlot, NeverChanges) {
  EXPECT_EQ(HashSlot("123456789"), 0x31C3U);
  EXPECT_EQ(HashSlot(""), 0U);
  EXPECT_EQ(HashSlot("foo"), 12182U);
  EXPECT_EQ(HashSlot("bar"), 5061U);
  EXPECT_EQ(HashSlot("foo{bar}{zap}"), 5061U);
}

TEST(HashSlot, EachBelongsToOneShard) {
  for (std::size_t shards = 1; shards <= keyspace::kShardsMax; shards *= 2) {
    std::uint32_t next = 0;
    for (std::size_t index = 0; index < shards; ++index) {
      const SlotRange range = SlotsOfShard(index, shards);
      EXPECT_EQ(range.begin, next);
      EXPECT_EQ(ShardIndexOfSlot(range.begin, shards), index);
      EXPECT_EQ(ShardIndexOfSlot(range.end - 1, shards), index);
      next = range.end;
    }
    EXPECT_EQ(next, kHashSlots);
  }
}

TEST(HashSlot, ChoosesTheShardOfARedisKey) {
  Keyspace keyspace{.promise = {.partition = keyspace::Partition::kBySlot}};
  for (std::uint64_t id = 20; id < 24; ++id) keyspace.shards.push_back({.id = ShardId(id)});
  EXPECT_EQ(keyspace.ShardOf("").id, ShardId(20));
  EXPECT_EQ(keyspace.ShardOf("bar").id, ShardId(21));
  EXPECT_EQ(keyspace.ShardOf("foo").id, ShardId(22));
  EXPECT_EQ(keyspace.ShardOf("123456789").id, ShardId(23));
}

}  // namespace
}  // namespace coterie::placement
