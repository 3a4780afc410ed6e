// The durable form of the control keyspace's state: what it costs, and what a crash leaves of it.

#include "node/control/map_store.h"

#include <gtest/gtest.h>

#include <vector>

#include "node/control/testing/control_history.h"
#include "storage/testing/test_world.h"

namespace coterie::node {
namespace {

using storage::testing::DiskOp;
using storage::testing::Loss;
using storage::testing::TestWorld;
using testing::ClusterWithRanges;
using testing::kDeltaVersion;

Result<std::unique_ptr<MapStore>> OpenMapStore(TestWorld& world,
                                               std::uint32_t version = kDeltaVersion) {
  return world.Run(MapStore::Open(&world, "d/map", version));
}

void SaveMap(TestWorld& world, MapStore& store, const ControlData& data) {
  EXPECT_TRUE(world.Run(store.Save(std::make_shared<const ControlData>(data))).has_value());
}

std::size_t BytesWrittenTo(TestWorld& world) {
  std::size_t bytes = 0;
  for (const DiskOp& op : world.disk().ops()) {
    if (op.kind == DiskOp::Kind::kWrite) bytes += op.bytes.size();
  }
  return bytes;
}

void ChangeSomething(ControlData& data, Random& random) {
  for (bool changed = false; !changed;) {
    changed = ApplyControl(data, testing::DrawCommand(data, random)).changed;
  }
}

TEST(MapStore, ASplitWritesASmallPartOfALargeMap) {
  TestWorld world;
  ControlData data = ClusterWithRanges(8192);
  const auto store = OpenMapStore(world).value();
  SaveMap(world, *store, data);
  const std::size_t whole = BytesWrittenTo(world);
  constexpr std::uint64_t kSplits = 200;
  for (std::uint64_t i = 0; i < kSplits; ++i) {
    const auto split = testing::BorderChange("bank", testing::BorderKey((8 * i) + 1));
    ASSERT_TRUE(ApplyControl(data, split).changed);
    SaveMap(world, *store, data);
    if (i == 0) EXPECT_LT(BytesWrittenTo(world) - whole, 300U);
  }
  EXPECT_LT((BytesWrittenTo(world) - whole) / kSplits, whole / 40);
  EXPECT_TRUE(EncodeControlData(*OpenMapStore(world).value()->data()) == EncodeControlData(data));
}

TEST(MapStore, ACrashLeavesTheLastSavedVersionOrTheNext) {
  TestWorld world;
  Random random(1);
  ControlData data = ClusterWithRanges(300);
  auto store = OpenMapStore(world).value();
  std::vector<std::string> states{EncodeControlData(ControlData())};
  std::vector<std::size_t> saved_at{0};
  for (int i = 0; i < 12; ++i) {
    if (i == 8) store = OpenMapStore(world).value();
    ChangeSomething(data, random);
    SaveMap(world, *store, data);
    states.push_back(EncodeControlData(data));
    saved_at.push_back(world.disk().ops().size());
  }
  ASSERT_TRUE(world.disk().Seen().files.contains("d/map/changes"));
  const std::vector<DiskOp>& ops = world.disk().ops();
  for (std::size_t at = 0, saved = 0; at <= ops.size(); ++at) {
    if (saved + 1 < saved_at.size() && saved_at[saved + 1] <= at) ++saved;
    for (const Loss loss : {Loss::kDropAll, Loss::kKeepAll, Loss::kTear, Loss::kReorder}) {
      TestWorld after(Materialise(world.disk().start(), ops, at, loss, random));
      const auto opened = OpenMapStore(after);
      ASSERT_TRUE(opened.has_value()) << at << ": " << Describe(opened.error());
      const std::string found = EncodeControlData(*(*opened)->data());
      ASSERT_TRUE(found == states[saved] ||
                  (saved + 1 < states.size() && found == states[saved + 1]))
          << at;
    }
  }
}

TEST(MapStore, KeepsTheNewestVersionAndRefusesAnOlderProgram) {
  TestWorld world;
  Random random(1);
  const ControlData older = ClusterWithRanges(300);
  ControlData newer = older;
  ChangeSomething(newer, random);
  const auto store = OpenMapStore(world).value();
  SaveMap(world, *store, newer);
  SaveMap(world, *store, older);
  EXPECT_EQ(store->data()->map.version, newer.map.version);
  EXPECT_EQ(OpenMapStore(world).value()->data()->map.version, newer.map.version);
  EXPECT_EQ(OpenMapStore(world, kDeltaVersion - 1).error().code, ErrorCode::kNewerCommand);
}

class ControlRecordsTest : public ::testing::Test {
 protected:
  void Write(const ControlData& data) {
    storage::Batch batch;
    records_.Write(data, batch);
    ASSERT_TRUE(engine_->Write(std::move(batch)).has_value());
  }
  void ExpectStored(const ControlData& data) {
    records_ = {};
    ASSERT_TRUE(records_.Load(*engine_, kDeltaVersion).has_value());
    ASSERT_TRUE(EncodeControlData(records_.data()) == EncodeControlData(data));
  }
  std::vector<std::string> Keys() {
    std::vector<std::string> keys;
    const auto record = engine_->Iterate({}, {});
    for (record->SeekToFirst(); record->Valid(); record->Next()) keys.emplace_back(record->key());
    return keys;
  }
  std::size_t ValueBytes(const std::string& prefix) {
    std::size_t bytes = 0;
    const auto record = engine_->Iterate(prefix, prefix + '~');
    for (record->SeekToFirst(); record->Valid(); record->Next()) bytes += record->value().size();
    return bytes;
  }

  TestWorld world_;
  std::unique_ptr<storage::Engine> engine_ =
      world_.Run(storage::MemoryEngineFactory()(world_, "d/e")).value();
  ControlRecords records_;
};

TEST_F(ControlRecordsTest, Version10StaysOneRecord) {
  ControlData data = ClusterWithRanges(1000, 10);
  Write(data);
  EXPECT_EQ(Keys(), std::vector<std::string>{"data"});
  EXPECT_TRUE(engine_->Get("data").value() == EncodeControlData(data));
  ExpectStored(data);
  control::Command raise;
  raise.set_raise_version(kDeltaVersion);
  ASSERT_TRUE(ApplyControl(data, raise).changed);
  Write(data);
  ExpectStored(data);
  EXPECT_TRUE(records_.stores_deltas());
}

TEST_F(ControlRecordsTest, CheckpointsBoundTheDeltas) {
  Random random(1);
  ControlData data = ClusterWithRanges(300);
  int checkpoints = 0;
  for (int i = 0; i < 600; ++i) {
    ChangeSomething(data, random);
    Write(data);
    if (Keys().back() == "data") ++checkpoints;
    ASSERT_LE(ValueBytes("delta/"), ValueBytes("checkpoint/") / 2);
    if (i % 25 == 0) ASSERT_NO_FATAL_FAILURE(ExpectStored(data));
  }
  EXPECT_GE(checkpoints, 3);
  EXPECT_LE(checkpoints, 12);
}

TEST_F(ControlRecordsTest, ACheckpointHasSeveralParts) {
  const ControlData data = ClusterWithRanges(20'000);
  Write(data);
  EXPECT_GT(Keys().size(), 2U);
  ExpectStored(data);
}

TEST_F(ControlRecordsTest, AMissingDeltaIsCorruption) {
  Random random(1);
  ControlData data = ClusterWithRanges(300);
  for (int i = 0; i < 3; ++i) {
    ChangeSomething(data, random);
    Write(data);
  }
  storage::Batch batch;
  batch.Delete(Keys().at(Keys().size() - 2));
  ASSERT_TRUE(engine_->Write(std::move(batch)).has_value());
  EXPECT_EQ(records_.Load(*engine_, kDeltaVersion).error().code, ErrorCode::kCorruptState);
}

}  // namespace
}  // namespace coterie::node
