// What RocksDB engines cost: descriptors, counted reads, and the dead entries that reads pass.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <vector>

#include "runtime/real/real_world.h"
#include "storage/engine.h"
#include "storage/job_position.h"
#include "storage/temporary_files.h"

namespace coterie::storage {
namespace {

using CostScenario = runtime::Task<void> (*)(runtime::World*, std::string);

void RunInTemporaryDirectory(CostScenario scenario) {
  std::string dir = (std::filesystem::temp_directory_path() / "coterie-costs-XXXXXX").string();
  ASSERT_NE(::mkdtemp(dir.data()), nullptr);
  {
    auto world = runtime::RealWorld::Create();
    ASSERT_TRUE(world);
    runtime::BlockOn(**world, scenario(world->get(), dir));
  }
  std::error_code ignored;
  std::filesystem::remove_all(dir, ignored);
}

std::string CostKey(int number) { return fmt::format("key{:06}", number); }

void PutCostKeys(Engine& engine, int begin, int end) {
  Batch batch;
  for (int i = begin; i < end; ++i) batch.Put(CostKey(i), "v");
  EXPECT_TRUE(engine.Write(std::move(batch)));
}

std::uint64_t CountOf(runtime::World* world, Metric metric) {
  return world->metrics().counter(metric).value();
}

int CountOpenTables() {
  int open = 0;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    std::error_code closed;
    if (std::filesystem::read_symlink(entry, closed).extension() == ".sst") ++open;
  }
  return open;
}

runtime::Task<void> ReadManyTables(runtime::World* world, std::string dir) {
  constexpr int kTables = 4;
  const EngineFactory factory = RocksEngineFactory({.files_max = 2});
  std::vector<std::unique_ptr<Engine>> engines;
  for (const char* name : {"/a", "/b", "/c"}) {
    auto engine = co_await factory(*world, dir + name);
    COT_ASSERT(engine.has_value());
    for (int table = 0; table < kTables; ++table) {
      PutCostKeys(**engine, table, table + 1);
      const Status flushed = co_await (*engine)->Flush();
      EXPECT_TRUE(flushed);
    }
    engines.push_back(std::move(*engine));
  }
  for (const auto& engine : engines) {
    for (int table = 0; table < kTables; ++table) {
      EXPECT_EQ(engine->Get(CostKey(table)).value(), "v");
      EXPECT_LE(CountOpenTables(), 2);
    }
  }
}

// Three engines read twelve tables through two descriptors.
TEST(RocksCosts, EnginesShareTheirDescriptors) { RunInTemporaryDirectory(ReadManyTables); }

runtime::Task<void> CountLiveReads(runtime::World* world, std::string dir) {
  auto engine = co_await RocksEngineFactory()(*world, dir);
  COT_ASSERT(engine.has_value());
  PutCostKeys(**engine, 0, 100);
  EXPECT_EQ(CountOf(world, Metric::kEngineWritten), 100 * (CostKey(0).size() + 1));
  for (const std::uint64_t round : {1, 2}) {  // in the memtable, and in a table
    {
      const auto at = (*engine)->Iterate("", "");
      for (at->SeekToFirst(); at->Valid();) at->Next();
      EXPECT_TRUE((*engine)->Get(CostKey(7)).value());
    }
    EXPECT_EQ(CountOf(world, Metric::kEngineReads), round * 102);
    EXPECT_EQ(CountOf(world, Metric::kEngineSkipped), 0U);
    const Status flushed = co_await (*engine)->Flush();
    EXPECT_TRUE(flushed);
    PutCostKeys(**engine, 0, 0);
  }
}

// A lookup, a seek and a step count once each, and live entries never count as skipped.
TEST(RocksCosts, ReadsAreCountedExactly) { RunInTemporaryDirectory(CountLiveReads); }

std::vector<std::filesystem::path> TableFilesIn(const std::string& dir) {
  std::vector<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(dir)) {
    if (entry.path().extension() == ".sst") files.push_back(entry.path());
  }
  return files;
}

runtime::Task<void> IngestCostKey(runtime::World* world, Engine* engine, int number) {
  const auto for_each = [number](const SortedRecords::Visitor& visit) {
    visit(CostKey(number), "v");
  };
  const auto ingestion =
      engine->Ingest({.for_each = for_each, .bytes = 1U << 20, .after_earlier_batches = false});
  while (!ingestion->Poll().value()) co_await runtime::Sleep(world->executor(), 1ms);
}

runtime::Task<void> IngestBetweenOtherKeys(runtime::World* world, std::string dir) {
  constexpr int kFiles = 40;  // more than the first level holds before it is merged
  auto engine = co_await RocksEngineFactory()(*world, dir);
  COT_ASSERT(engine.has_value());
  co_await IngestCostKey(world, engine->get(), 1);
  const std::filesystem::path first = TableFilesIn(dir).at(0);
  PutCostKeys(**engine, 0, 1);
  PutCostKeys(**engine, 1000, 1001);
  const Status flushed = co_await (*engine)->Flush();
  EXPECT_TRUE(flushed);
  (*engine)->Reclaim("", "");
  const Instant deadline = world->Now() + 120s;
  while (std::filesystem::exists(first) && world->Now() < deadline)
    co_await runtime::Sleep(world->executor(), 5ms);
  for (int n = 0; n < kFiles; ++n) co_await IngestCostKey(world, engine->get(), 2 + n);
  EXPECT_GT(TableFilesIn(dir).size(), std::size_t{kFiles});
}

// After one compaction, the files of an ascending load are not merged with the keys around them.
TEST(RocksCosts, IngestedFilesAreNotRewritten) { RunInTemporaryDirectory(IngestBetweenOtherKeys); }

runtime::Task<void> WriteOverCompressedFile(runtime::World* world, std::string dir) {
  constexpr int kKeys = 6000;
  constexpr int kKeysOfFlush = kKeys / 5;
  const std::string value(4000, 'v');
  auto engine = co_await RocksEngineFactory()(*world, dir);
  COT_ASSERT(engine.has_value());
  const auto for_each = [&value](const SortedRecords::Visitor& visit) {
    for (int i = 0; i < kKeys; ++i) visit(CostKey(i), value);
  };
  const auto ingestion = (*engine)->Ingest({.for_each = for_each, .bytes = kKeys * value.size()});
  while (!ingestion->Poll().value()) co_await runtime::Sleep(world->executor(), 1ms);
  const std::filesystem::path loaded = TableFilesIn(dir).at(0);
  for (std::size_t flushes = 1; flushes <= 4; ++flushes) {
    Batch batch;
    for (int i = 0; i < kKeysOfFlush; ++i) batch.Put(CostKey(i), value);
    EXPECT_TRUE((*engine)->Write(std::move(batch)));
    const Status flushed = co_await (*engine)->Flush();
    EXPECT_TRUE(flushed);
    co_await runtime::Sleep(world->executor(), 100ms);  // a merge would begin
    EXPECT_EQ(TableFilesIn(dir).size(), 1 + flushes);
  }
  EXPECT_TRUE(std::filesystem::exists(loaded));
}

// A loaded table is small on disk, but rewriting it costs as much as its uncompressed bytes do.
TEST(RocksCosts, FewWritesDoNotRewriteACompressedLoad) {
  RunInTemporaryDirectory(WriteOverCompressedFile);
}

runtime::Task<void> SeekBesideLargeFile(runtime::World* world, std::string dir) {
  auto engine = co_await RocksEngineFactory()(*world, dir);
  COT_ASSERT(engine.has_value());
  co_await IngestCostKey(world, engine->get(),
                         1);         // RocksDB never compacts its only level on request
  for (const int keys : {900, 1}) {  // too little to be merged for its size
    Batch batch;
    for (int i = 0; i < keys; ++i) batch.Put(CostKey(i), std::string(4000, 'v'));
    EXPECT_TRUE((*engine)->Write(std::move(batch)));
    const Status flushed = co_await (*engine)->Flush();
    EXPECT_TRUE(flushed);
  }
  const std::filesystem::path file = TableFilesIn(dir).at(0);
  int seeks = 0;
  for (; std::filesystem::exists(file) && seeks < 10'000'000; seeks += 20'000) {
    for (int i = 0; i < 20'000; ++i) EXPECT_TRUE((*engine)->FirstVersion("absent"));
    co_await runtime::Sleep(world->executor(), 100ms);
  }
  EXPECT_GE(seeks, 80'000);
  EXPECT_FALSE(std::filesystem::exists(file));
}

// Seeks have the first level merged, but only after they have cost as much as the merge does.
TEST(RocksCosts, SeeksPayForTheMergeOfTheFirstLevel) {
  RunInTemporaryDirectory(SeekBesideLargeFile);
}

/// Deletes the head of a queue of keys, and seeks its first live one until that is cheap again.
template <bool kByRange>
runtime::Task<void> ReadBehindDeletions(runtime::World* world, std::string dir) {
  constexpr int kDeleted = 3000;  // too few for RocksDB to compact them by itself
  auto engine = co_await RocksEngineFactory()(*world, dir);
  COT_ASSERT(engine.has_value());
  PutCostKeys(**engine, 0, 4 * kDeleted);
  Batch batch;
  if (kByRange) batch.DeleteRange(CostKey(0), CostKey(kDeleted));
  for (int i = 0; !kByRange && i < kDeleted; ++i) batch.Delete(CostKey(i));
  EXPECT_TRUE((*engine)->Write(std::move(batch)));
  std::uint64_t skipped = 0;
  const Instant deadline = world->Now() + 120s;
  for (int round = 0; round == 0 || (skipped > 16 && world->Now() < deadline); ++round) {
    PutCostKeys(**engine, 4 * kDeleted, (4 * kDeleted) + 1);
    const std::uint64_t before = CountOf(world, Metric::kEngineSkipped);
    {
      const auto at = (*engine)->Iterate("", "");
      at->SeekToFirst();
      EXPECT_EQ(at->key(), CostKey(kDeleted));
    }
    skipped = CountOf(world, Metric::kEngineSkipped) - before;
    if (round == 0) EXPECT_GE(skipped, std::uint64_t{kDeleted});
    co_await runtime::Sleep(world->executor(), 5ms);
  }
  EXPECT_LE(skipped, 16U);
}

// Reads that keep passing deleted keys have them removed, although nothing fills the memtable.
TEST(RocksCosts, ReadsStopPayingForDeletions) {
  RunInTemporaryDirectory(ReadBehindDeletions<false>);
  RunInTemporaryDirectory(ReadBehindDeletions<true>);
}

runtime::Task<void> StorePositions(runtime::World* world, std::string dir) {
  JobPosition first(*world, dir, "scrub");
  JobPosition restarted(*world, dir, "scrub");
  EXPECT_EQ(co_await first.Load(), "");
  co_await first.Save("row 17");
  EXPECT_EQ(co_await restarted.Load(), "row 17");
  co_await first.Save("");
  EXPECT_EQ(co_await restarted.Load(), "");
  const Status damaged =
      co_await runtime::ReplaceFile(world->disk(), dir + "/jobs/scrub", "row 17");
  EXPECT_TRUE(damaged);
  EXPECT_EQ(co_await restarted.Load(), "");
}

// A position survives a restart. One that was cleared or is damaged reads as none.
TEST(JobPosition, IsLoadedOnlyIfIntact) { RunInTemporaryDirectory(StorePositions); }

// Temporary files get their share of the descriptors and no more, and a closed one frees its slot.
TEST(TemporaryFileSlot, IsBounded) {
  auto first = TemporaryFileSlot::Take(32);
  const auto second = TemporaryFileSlot::Take(32);
  EXPECT_TRUE(first != nullptr && second != nullptr);
  EXPECT_EQ(TemporaryFileSlot::Take(32), nullptr);
  first.reset();
  EXPECT_NE(TemporaryFileSlot::Take(32), nullptr);
}

}  // namespace
}  // namespace coterie::storage
