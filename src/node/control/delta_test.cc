// Deltas between versions of the control keyspace's state, and batches of commands.

#include "node/control/delta.h"

#include <gtest/gtest.h>

#include <set>
#include <vector>

#include "node/control/batch.h"
#include "node/control/testing/control_history.h"

namespace coterie::node {
namespace {

using testing::BorderChange;
using testing::BorderKey;
using testing::ClusterWithRanges;
using testing::kDeltaVersion;

/// Also checks that the delta survives its encoding.
void ExpectDeltaLeadsTo(const ControlData& before, const ControlData& after) {
  control::Delta delta;
  ASSERT_TRUE(delta.ParseFromString(DeltaOf(before, after).SerializeAsString()));
  const auto result = ApplyDelta(before, delta);
  ASSERT_TRUE(result.has_value()) << Describe(result.error());
  ASSERT_TRUE(result->map == after.map);
  ASSERT_TRUE(EncodeControlData(*result) == EncodeControlData(after));
}

TEST(MapDelta, ConnectsAnyTwoVersions) {
  std::set<int> applied;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ControlData data = ClusterWithRanges(seed % 2 == 0 ? 3 : 130);  // across a chunk's end
    std::vector<ControlData> history{ControlData(), data};
    for (int i = 0; i < 300; ++i) {
      const control::Command command = testing::DrawCommand(data, random);
      if (!ApplyControl(data, command).changed) continue;
      applied.insert(command.operation_case());
      ASSERT_NO_FATAL_FAILURE(ExpectDeltaLeadsTo(history.back(), data));
      ASSERT_NO_FATAL_FAILURE(ExpectDeltaLeadsTo(history[random.Below(history.size())], data));
      history.push_back(data);
    }
    // A state that came from a snapshot shares nothing with earlier ones.
    const auto decoded = DecodeControlData(EncodeControlData(data));
    ExpectDeltaLeadsTo(history[history.size() / 2], decoded.value_or(ControlData()));
  }
  EXPECT_EQ(applied.size(), 12U) << "every kind of drawn command must take effect";
}

TEST(MapDelta, ASplitCostsTheSameInAnyMap) {
  for (const std::uint32_t shards : {10U, 10'000U}) {
    const ControlData before = ClusterWithRanges(shards);
    ControlData after = before;
    ASSERT_TRUE(ApplyControl(after, BorderChange("bank", BorderKey(7))).changed);
    const control::Delta delta = DeltaOf(before, after);
    EXPECT_LT(delta.ByteSizeLong(), 150U);
    const auto result = ApplyDelta(before, delta);
    ASSERT_TRUE(result.has_value());
    const placement::ShardList& old_shards = before.map.Find("bank")->shards;
    const placement::ShardList& new_shards = result->map.Find("bank")->shards;
    ASSERT_EQ(new_shards.size(), shards + 1);
    for (const placement::Shard& shard : old_shards) ASSERT_EQ(&shard, new_shards.Find(shard.id));
  }
}

TEST(MapDelta, IsRefusedUnlessItFits) {
  const ControlData before = ClusterWithRanges(3);
  ControlData after = before;
  ASSERT_TRUE(ApplyControl(after, BorderChange("bank", BorderKey(3))).changed);
  const control::Delta good = DeltaOf(before, after);
  EXPECT_EQ(ApplyDelta(after, good).error().code, ErrorCode::kStaleEpoch);
  const auto expect_malformed = [&](auto damage) {
    control::Delta delta = good;
    damage(*delta.mutable_keyspaces(0));
    const auto result = ApplyDelta(before, delta);
    ASSERT_FALSE(result.has_value());
    EXPECT_EQ(result.error().code, ErrorCode::kMalformed);
  };
  const std::uint64_t first = before.map.Find("bank")->shards.front().id.value;
  expect_malformed([](auto& bank) { bank.set_name("other"); });
  expect_malformed([](auto& bank) { bank.add_removed_shards(999); });
  expect_malformed([](auto& bank) { bank.add_changed_shards()->set_id(999); });
  expect_malformed([](auto& bank) { bank.mutable_added_shards(0)->set_position(4); });
  expect_malformed(
      [&](auto& bank) { bank.mutable_added_shards(0)->mutable_shard()->set_id(first); });
  expect_malformed([&](auto& bank) {
    bank.clear_added_shards();
    for (std::uint64_t i = 0; i < 3; ++i) bank.add_removed_shards(first + i);
  });
}

TEST(RangeShardLimit, RisesWithVersion11) {
  for (const std::uint32_t version : {10U, 11U}) {
    ControlData data = ClusterWithRanges(keyspace::kShardsMax, version);
    EXPECT_EQ(ApplyControl(data, BorderChange("bank", BorderKey(3))).changed, version == 11);
    const control::Command create = testing::CreateRanges("wide", keyspace::kShardsMax + 1);
    EXPECT_EQ(ApplyControl(data, create).changed, version == 11);
  }
}

std::vector<control::Command> ParseEntries(const std::vector<std::string>& entries) {
  std::vector<control::Command> commands;
  for (const std::string& entry : entries)
    EXPECT_TRUE(commands.emplace_back().ParseFromString(entry));
  return commands;
}

TEST(ControlBatch, HasTheEffectOfItsCommandsInOneVersion) {
  Random random(1);
  const ControlData start = ClusterWithRanges(20);
  ControlData singly = start;
  std::vector<control::Command> commands;
  while (commands.size() < (2 * kBatchCommandsMax) + 2) {
    commands.push_back(testing::DrawShardCommand(singly, random));
    ApplyControl(singly, commands.back());
  }
  const auto entries = ParseEntries(EncodeBatches(commands));
  ASSERT_EQ(entries.size(), 3U);
  ControlData batched = start;
  for (const control::Command& entry : entries) {
    EXPECT_TRUE(Understands(entry, kDeltaVersion).has_value());
    EXPECT_TRUE(ApplyControl(batched, entry).status.has_value());
  }
  EXPECT_LE(batched.map.version, start.map.version + entries.size());
  EXPECT_GT(singly.map.version, start.map.version + 500);
  batched.map.version = singly.map.version;
  EXPECT_TRUE(EncodeControlData(batched) == EncodeControlData(singly));
}

TEST(ControlBatch, IsBounded) {
  const std::vector<control::Command> large(
      5, BorderChange("bank", std::string(kBatchBytesMax / 3, 'k')));
  const auto entries = ParseEntries(EncodeBatches(large));
  ASSERT_EQ(entries.size(), 3U);
  EXPECT_EQ(entries[0].batch().commands_size(), 2);
  EXPECT_EQ(entries[2].SerializeAsString(), large[0].SerializeAsString());
}

TEST(ControlBatch, SkipsNestedBatchesAndStopsAtNewerCommands) {
  ControlData data = ClusterWithRanges(1);
  control::Command outer;
  *outer.mutable_batch()->add_commands()->mutable_batch()->add_commands() =
      BorderChange("bank", "m");
  EXPECT_FALSE(ApplyControl(data, outer).changed);
  outer.mutable_batch()->add_commands()->set_raise_version(kDeltaVersion + 1);
  EXPECT_FALSE(Understands(outer, kDeltaVersion).has_value());
}

}  // namespace
}  // namespace coterie::node
