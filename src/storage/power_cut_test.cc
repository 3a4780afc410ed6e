// The disk faults of a demo (runtime/real/disk_faults.h), on real files.

#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>

#include "runtime/real/disk_faults.h"
#include "runtime/real/real_world.h"
#include "storage/durable_dir.h"
#include "storage/engine.h"
#include "storage/rocks_faults.h"
#include "storage/wal.h"
#include "storage/wal_mutant.h"

namespace coterie::storage {
namespace {

using runtime::DiskFaults;
using FileContents = std::map<std::string, std::string>;

class PowerCutTest : public ::testing::Test {
 protected:
  void SetUp() override {
    dir_ = (std::filesystem::temp_directory_path() / "coterie-power-XXXXXX").string();
    ASSERT_NE(::mkdtemp(dir_.data()), nullptr);
    PowerOn();
  }
  void TearDown() override {
    active_wal_mutant = WalMutant::kNone;
    world_.reset();
    DiskFaults::Activate(nullptr);
    std::filesystem::remove_all(dir_);
  }

  void PowerOn() {
    faults_ = std::make_unique<DiskFaults>();
    DiskFaults::Activate(faults_.get());
    world_ = runtime::RealWorld::Create({.log_minimum = LogLevel::kError}).value();
  }
  /// Requires that no file is open.
  runtime::PowerLoss CutPower() {
    world_.reset();
    const runtime::PowerLoss loss = runtime::ApplyUndoLog(faults_->UndoLog()).value();
    PowerOn();
    return loss;
  }

  template <class T>
  T Await(runtime::Task<T> task) {
    return runtime::BlockOn(*world_, std::move(task));
  }
  runtime::Disk& disk() { return world_->disk(); }
  std::string PathOf(const std::string& name) const { return dir_ + "/" + name; }
  std::unique_ptr<runtime::File> OpenFile(const std::string& name) {
    return Await(disk().Open(PathOf(name), runtime::Disk::Mode::kOpenOrCreate)).value();
  }
  FileContents Files() const {
    FileContents files;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(dir_)) {
      if (!entry.is_regular_file()) continue;
      std::ifstream file(entry.path(), std::ios::binary);
      files[entry.path().string().substr(dir_.size() + 1)].assign(
          std::istreambuf_iterator<char>(file), {});
    }
    return files;
  }

  /// How many of 20 acknowledged entries the log has after a power cut.
  std::size_t EntriesAfterPowerCut() {
    constexpr WalOptions kOptions{.segment_bytes = 32u << 10};
    const ShardId shard(1);
    auto wal = Await(Wal::Open(*world_, PathOf("wal"), kOptions)).value();
    for (std::uint64_t index = 1; index <= 20; ++index) {
      WalBatch batch;
      batch.PutEntry(shard, LogIndex(index), Term(1), 0, std::string(3000, 'x'));
      EXPECT_TRUE(Await(wal->Append(std::move(batch))));
    }
    wal.reset();
    CutPower();
    const auto reopened = Await(Wal::Open(*world_, PathOf("wal"), kOptions));
    return reopened ? (*reopened)->TakeRecovered()[shard].entries.size() : 0;
  }

  std::string dir_;
  std::unique_ptr<DiskFaults> faults_;
  std::unique_ptr<runtime::RealWorld> world_;
};

/// One directory, with a second copy of everything that only a sync updates.
struct NaiveDirectory {
  struct Inode {
    std::string cached;
    std::string durable;
  };
  std::map<std::string, std::shared_ptr<Inode>> cached;
  std::map<std::string, std::shared_ptr<Inode>> durable;

  FileContents Durable() const {
    FileContents files;
    for (const auto& [name, inode] : durable) files[name] = inode->durable;
    return files;
  }
};

TEST_F(PowerCutTest, LeavesExactlyWhatWasSynced) {
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    Random random(seed);
    NaiveDirectory model;
    for (int step = 0; step < 40; ++step) {
      const std::string name = std::to_string(random.Below(3));
      auto file = OpenFile(name);
      if (!model.cached.contains(name)) {
        model.cached[name] = std::make_shared<NaiveDirectory::Inode>();
      }
      const auto inode = model.cached[name];
      // The file stays open, so the next call finds it under another name.
      const std::string other = std::to_string(random.Below(3));
      const bool renamed = other != name && random.Chance(0.25);
      if (renamed) {
        ASSERT_TRUE(Await(disk().Rename(PathOf(name), dir_ + "//./" + other)));
        model.cached.erase(name);
        model.cached[other] = inode;
      }
      const std::size_t at = 1 + random.Below(100);
      const std::uint64_t action = random.Below(10);
      if (action < 4) {
        const std::string data(1 + random.Below(40), static_cast<char>(random.Below(3) * 60));
        ASSERT_TRUE(Await(action == 0 ? file->WriteAndSync(at, data) : file->Write(at, data)));
        inode->cached.resize(std::max(inode->cached.size(), at + data.size()));
        inode->cached.replace(at, data.size(), data);
        if (action == 0) inode->durable = inode->cached;
      } else if (action == 4) {
        ASSERT_TRUE(Await(file->Truncate(at)));
        inode->cached.resize(at);
      } else if (action == 5) {
        ASSERT_TRUE(Await(file->Preallocate(at)));
        inode->cached.resize(std::max(inode->cached.size(), at));
      } else if (action == 6) {
        ASSERT_TRUE(Await(disk().Remove(PathOf(renamed ? other : name))));
        model.cached.erase(renamed ? other : name);
      } else if (action == 7) {
        ASSERT_TRUE(Await(disk().SyncDir(dir_ + "/")));
        model.durable = model.cached;
      } else {
        ASSERT_TRUE(Await(file->Sync()));
        inode->durable = inode->cached;
      }
    }
    CutPower();
    ASSERT_EQ(Files(), model.Durable()) << "seed " << seed;
    for (const auto& [name, content] : model.Durable()) std::filesystem::remove(PathOf(name));
  }
}

TEST_F(PowerCutTest, DropsASyncedFileWithItsUnsyncedDirectory) {
  ASSERT_TRUE(Await(MakeDirDurable(disk(), PathOf("kept/inner"))));
  ASSERT_TRUE(Await(disk().MakeDir(PathOf("lost/inner"))));
  ASSERT_TRUE(Await(runtime::ReplaceFile(disk(), PathOf("kept/inner/file"), "a")));
  ASSERT_TRUE(Await(runtime::ReplaceFile(disk(), PathOf("lost/inner/file"), "b")));
  EXPECT_EQ(CutPower().entries, 2u);
  EXPECT_EQ(Files(), (FileContents{{"kept/inner/file", "a"}}));
  EXPECT_FALSE(std::filesystem::exists(PathOf("lost")));
}

TEST_F(PowerCutTest, KeepsASyncedWriteOverAnUnsyncedOne) {
  ASSERT_TRUE(Await(runtime::ReplaceFile(disk(), PathOf("file"), std::string(4096, 'a'))));
  auto file = OpenFile("file");
  ASSERT_TRUE(Await(file->Write(0, std::string(4096, 'b'))));
  ASSERT_TRUE(Await(file->WriteAndSync(0, std::string(8192, 'c'))));
  ASSERT_TRUE(Await(file->Write(4000, std::string(8192, 'd'))));
  file.reset();
  EXPECT_EQ(CutPower().files, 1u);
  EXPECT_EQ(Files(), (FileContents{{"file", std::string(8192, 'c')}}));
}

TEST_F(PowerCutTest, BoundsItsMemoryAndStillRevertsOtherFiles) {
  constexpr std::size_t kMiB = 1u << 20;
  ASSERT_TRUE(Await(runtime::ReplaceFile(disk(), PathOf("large"), std::string(kMiB, 'a'))));
  ASSERT_TRUE(Await(runtime::ReplaceFile(disk(), PathOf("small"), "old")));
  ASSERT_TRUE(Await(OpenFile("small")->Write(0, "new")));
  for (std::size_t i = 0; i < 2 * DiskFaults::kMemoryMax / kMiB; ++i) {
    ASSERT_TRUE(Await(OpenFile("large")->Write(0, std::string(kMiB, 'b'))));
    ASSERT_LE(faults_->UndoLog().size(), DiskFaults::kMemoryMax);
  }
  ASSERT_TRUE(Await(disk().Remove(PathOf("large"))));
  CutPower();
  EXPECT_EQ(Files(), (FileContents{{"small", "old"}}));
}

TEST_F(PowerCutTest, RefusesADamagedUndoLog) {
  ASSERT_TRUE(Await(OpenFile("file")->Write(0, "new")));
  std::string log = faults_->UndoLog();
  log.pop_back();
  EXPECT_EQ(runtime::ApplyUndoLog(log).error().code, ErrorCode::kMalformed);
  EXPECT_EQ(Files(), (FileContents{{"file", "new"}}));
}

TEST_F(PowerCutTest, TheLogKeepsWhatItAcknowledged) { EXPECT_EQ(EntriesAfterPowerCut(), 20u); }

TEST_F(PowerCutTest, CatchesALogThatSkipsTheSyncOfFrames) {
  active_wal_mutant = WalMutant::kNoFrameSync;
  EXPECT_EQ(EntriesAfterPowerCut(), 0u);
}

TEST_F(PowerCutTest, CatchesALogThatSkipsTheSyncOfItsDirectory) {
  active_wal_mutant = WalMutant::kNoDirectorySync;
  EXPECT_EQ(EntriesAfterPowerCut(), 0u);
}

TEST_F(PowerCutTest, DropsWhatRocksDbHasNotSynced) {
  rocksdb::Env* const env = BaseRocksEnv();
  std::unique_ptr<rocksdb::Directory> directory;
  std::unique_ptr<rocksdb::WritableFile> file;
  ASSERT_TRUE(env->NewDirectory(dir_, &directory).ok());
  ASSERT_TRUE(env->NewWritableFile(PathOf("table"), &file, rocksdb::EnvOptions()).ok());
  ASSERT_TRUE(file->Append("synced").ok() && file->Sync().ok() && directory->Fsync().ok());
  ASSERT_TRUE(file->Append(" and more").ok() && file->Close().ok());
  ASSERT_TRUE(env->LinkFile(PathOf("table"), PathOf("link")).ok());
  ASSERT_TRUE(env->RenameFile(PathOf("table"), PathOf("renamed")).ok());
  ASSERT_TRUE(env->DeleteFile(PathOf("renamed")).ok());
  CutPower();
  EXPECT_EQ(Files(), (FileContents{{"table", "synced"}}));
}

TEST_F(PowerCutTest, TheEngineKeepsWhatItFlushed) {
  ASSERT_TRUE(Await(MakeDirDurable(disk(), PathOf("engine"))));
  const EngineFactory open = RocksEngineFactory();
  for (int round = 0; round < 6; ++round) {
    auto engine = Await(open(*world_, PathOf("engine"))).value();
    for (int earlier = 0; earlier < round; ++earlier) {
      EXPECT_EQ(engine->Get(std::to_string(earlier)).value(), "flushed");
    }
    Batch batch;
    batch.Put(std::to_string(round), "flushed");
    ASSERT_TRUE(engine->Write(std::move(batch)));
    ASSERT_TRUE(Await(engine->Flush()));
    engine.reset();
    CutPower();
  }
}

TEST_F(PowerCutTest, NoFileGrowsOnAFullDisk) {
  const auto file = OpenFile("file");
  ASSERT_TRUE(Await(file->Preallocate(4096)));
  std::unique_ptr<rocksdb::WritableFile> table;
  ASSERT_TRUE(BaseRocksEnv()->NewWritableFile(PathOf("table"), &table, {}).ok());
  faults_->SetFull(true);
  EXPECT_EQ(Await(disk().Space(dir_))->free, 0u);
  EXPECT_TRUE(Await(file->WriteAndSync(0, std::string(4096, 'a'))));
  EXPECT_EQ(Await(file->WriteAndSync(4096, std::string(4096, 'a'))).error().code,
            ErrorCode::kDiskFull);
  EXPECT_EQ(Await(file->Write(4096, "a")).error().code, ErrorCode::kDiskFull);
  EXPECT_EQ(Await(file->Preallocate(8192)).error().code, ErrorCode::kDiskFull);
  EXPECT_TRUE(table->Append("a").IsNoSpace());
  faults_->SetFull(false);
  EXPECT_GT(Await(disk().Space(dir_))->free, 0u);
  EXPECT_TRUE(Await(file->Write(4096, "a")));
  EXPECT_TRUE(table->Append("a").ok());
}

}  // namespace
}  // namespace coterie::storage
