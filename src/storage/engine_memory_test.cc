#include <gtest/gtest.h>

#include "storage/engine_home.h"
#include "storage/engine_incremental.h"
#include "storage/testing/test_world.h"
#include "storage/version_map.h"

namespace coterie::storage {
namespace {

using testing::DiskImage;
using testing::Loss;
using testing::TestWorld;

Batch PutOne(std::string key, std::string value) {
  Batch batch;
  batch.Put(std::move(key), std::move(value));
  return batch;
}

// Claim: versions are kept while a pin sees them, and no longer: memory follows the live state.
TEST(VersionMap, CollectsWhatNobodySees) {
  VersionMap map;
  Random random(1);
  std::multiset<VersionMap::Sequence> pins;
  for (int i = 0; i < 20'000; ++i) {
    Batch batch;
    const std::string key = "k" + std::to_string(random.Below(50));
    if (random.Chance(0.4)) {
      batch.Delete(key);
    } else {
      batch.Put(key, "v");
    }
    map.Apply(std::move(batch));
    if (random.Chance(0.2)) pins.insert(map.Pin());
    if (pins.size() > 5) {
      auto pin = pins.begin();
      std::advance(pin, random.Below(pins.size()));
      map.Unpin(*pin);
      pins.erase(pin);
    }
    // A key holds its newest version and at most one more for each pin.
    ASSERT_LE(map.versions(), 50 * (pins.size() + 1));
  }
  for (const auto pin : pins) map.Unpin(pin);
  EXPECT_EQ(map.versions(), map.map().size());
  Batch all;
  all.DeleteRange("", "z");
  map.Apply(std::move(all));
  EXPECT_EQ(map.versions(), 0u);
  EXPECT_EQ(map.bytes(), 0u);
}

// Claim: any single damaged byte of the file is noticed on opening.
TEST(MemoryEngine, NoticesDamage) {
  TestWorld world;
  auto engine = world.Run(MemoryEngineFactory()(world, "d/e")).value();
  ASSERT_TRUE(engine->Write(PutOne("key", "value")).has_value());
  ASSERT_TRUE(world.Run(engine->Flush()).has_value());
  engine.reset();
  std::string& file = world.disk().Content("d/e/state");
  const std::string good = file;
  for (std::size_t i = 0; i < good.size(); ++i) {
    file = good;
    file[i] ^= 0x10;
    const auto opened = world.Run(MemoryEngineFactory()(world, "d/e"));
    ASSERT_FALSE(opened.has_value()) << "byte " << i;
    EXPECT_EQ(opened.error().code, ErrorCode::kCorruptState);
  }
  file = good.substr(0, good.size() / 2);
  EXPECT_EQ(world.Run(MemoryEngineFactory()(world, "d/e")).error().code, ErrorCode::kCorruptState);
}

runtime::Task<void> FlushQuietly(Engine* engine) { (void)co_await engine->Flush(); }

// Claim: who gives a flush up half way holds up nobody.
TEST(MemoryEngine, AFlushMayBeGivenUp) {
  TestWorld world;
  const auto engine = world.Run(MemoryEngineFactory()(world, "d/e")).value();
  ASSERT_TRUE(engine->Write(PutOne("who", "me")).has_value());
  std::optional<runtime::Scope> impatient(std::in_place);
  impatient->Spawn(FlushQuietly(engine.get()));
  ASSERT_FALSE(impatient->empty());
  impatient.reset();
  EXPECT_TRUE(world.Run(engine->Flush()).has_value());
}

std::string Value(Engine& engine, const char* key) {
  return engine.Get(key).value().value_or("none");
}

/// An incremental engine in "d/e" whose state is durable, and much larger than the later changes.
std::unique_ptr<Engine> OpenLargeEngine(TestWorld& world, bool incremental = true) {
  const EngineFactory engines = IncrementalEngineFactory([incremental] { return incremental; });
  auto engine = world.Run(engines(world, "d/e")).value();
  EXPECT_TRUE(engine->Write(PutOne("large", std::string(20'000, 'x'))).has_value());
  EXPECT_TRUE(world.Run(engine->Flush()).has_value());
  return engine;
}

void PutAndFlush(TestWorld& world, Engine& engine, std::string value) {
  EXPECT_TRUE(engine.Write(PutOne("key", std::move(value))).has_value());
  EXPECT_TRUE(world.Run(engine.Flush()).has_value());
}

std::string StoredValue(TestWorld& world) {
  return Value(*world.Run(MemoryEngineFactory()(world, "d/e")).value(), "key");
}

TEST(IncrementalEngine, KeepsTheFirstFormatUnlessAllowed) {
  TestWorld world;
  PutAndFlush(world, *OpenLargeEngine(world, /*incremental=*/false), "1");
  EXPECT_FALSE(world.disk().Seen().files.contains("d/e/changes"));
  EXPECT_EQ(world.disk().Content("d/e/state").substr(8, 4), std::string("\1\0\0\0", 4));
}

TEST(IncrementalEngine, NoticesDamagedChanges) {
  TestWorld world;
  PutAndFlush(world, *OpenLargeEngine(world), "1");
  ASSERT_EQ(StoredValue(world), "1");
  const std::string good = world.disk().Content("d/e/changes");
  for (std::size_t i = 0; i < good.size(); ++i) {
    std::string flipped = good;
    flipped[i] ^= 0x10;
    for (const std::string& damaged : {flipped, good.substr(0, i)}) {
      world.disk().Content("d/e/changes") = damaged;
      const auto opened = world.Run(MemoryEngineFactory()(world, "d/e"));
      ASSERT_FALSE(opened.has_value()) << "byte " << i;
      EXPECT_EQ(opened.error().code, ErrorCode::kCorruptState);
    }
  }
}

TEST(IncrementalEngine, IgnoresTheChangesOfAnEarlierState) {
  TestWorld world;
  PutAndFlush(world, *OpenLargeEngine(world), "1");
  PutAndFlush(world, *world.Run(MemoryEngineFactory()(world, "d/e")).value(), "2");
  ASSERT_TRUE(world.disk().Seen().files.contains("d/e/changes"));
  EXPECT_EQ(StoredValue(world), "2");
}

// Claim: changes never follow a state whose flush was cancelled.
TEST(IncrementalEngine, SurvivesCancelledFlushes) {
  TestWorld world;
  const auto engine = OpenLargeEngine(world);
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(
        engine->Write(PutOne("other", std::string(i % 3 == 0 ? 30'000 : 1, 'y'))).has_value());
    runtime::Scope().Spawn(FlushQuietly(engine.get()));
    PutAndFlush(world, *engine, std::to_string(i));
    ASSERT_EQ(StoredValue(world), std::to_string(i));
  }
}

// Claim: at every crash point of creating a home, flushing, and switching to a new generation,
// opening shows the old state whole or the new one whole, and the new one once Commit has answered.
TEST(EngineHome, SwitchesInOneDurableStep) {
  TestWorld world;
  DirectoryHome home(world, MemoryEngineFactory(), "d/home");
  auto old = world.Run(home.OpenCurrent()).value();
  ASSERT_TRUE(old->Write(PutOne("who", "old")).has_value());
  ASSERT_TRUE(world.Run(old->Flush()).has_value());
  const std::size_t flushed = world.disk().ops().size();
  auto fresh = world.Run(home.BeginNew()).value();
  EXPECT_EQ(Value(*fresh, "who"), "none");
  ASSERT_TRUE(fresh->Write(PutOne("who", "new")).has_value());
  EXPECT_EQ(Value(*old, "who"), "old");
  ASSERT_TRUE(world.Run(home.Commit(fresh.get())).has_value());
  const std::size_t committed = world.disk().ops().size();
  old.reset();
  ASSERT_TRUE(world.Run(home.RemoveOthers()).has_value());
  fresh.reset();

  Random random(1);
  const auto& ops = world.disk().ops();
  for (std::size_t at = 0; at <= ops.size(); ++at) {
    for (const Loss loss : {Loss::kDropAll, Loss::kKeepAll, Loss::kTear, Loss::kReorder}) {
      for (int draw = 0; draw < 20; ++draw) {
        TestWorld after(Materialise(world.disk().start(), ops, at, loss, random));
        DirectoryHome again(after, MemoryEngineFactory(), "d/home");
        auto opened = after.Run(again.OpenCurrent());
        ASSERT_TRUE(opened.has_value()) << Describe(opened.error());
        const std::string value = Value(**opened, "who");
        if (at < flushed) EXPECT_TRUE(value == "none" || value == "old") << value;
        if (at >= flushed && at < committed) EXPECT_TRUE(value == "old" || value == "new") << value;
        if (at >= committed) EXPECT_EQ(value, "new");
        const auto names = after.Run(after.disk().List("d/home")).value();
        EXPECT_LE(names.size(), 3u);  // one generation, CURRENT, perhaps its temporary file
      }
    }
  }
}

// Claim: a damaged CURRENT, or one that names nothing, is an error and never an empty Engine.
TEST(EngineHome, NoticesADamagedCurrent) {
  TestWorld world;
  DirectoryHome home(world, MemoryEngineFactory(), "d/home");
  ASSERT_TRUE(world.Run(home.OpenCurrent()).has_value());
  const std::string good = world.disk().Content("d/home/CURRENT");
  for (std::size_t i = 0; i < good.size(); ++i) {
    world.disk().Content("d/home/CURRENT") = good;
    world.disk().Content("d/home/CURRENT")[i] ^= 1;
    DirectoryHome again(world, MemoryEngineFactory(), "d/home");
    EXPECT_EQ(world.Run(again.OpenCurrent()).error().code, ErrorCode::kCorruptState)
        << "byte " << i;
  }
}

}  // namespace
}  // namespace coterie::storage
