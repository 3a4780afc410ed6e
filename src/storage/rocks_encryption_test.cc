// RocksDB's files on a node with an encryption key.

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>

#include "base/coding.h"
#include "encryption/node_encryption.h"
#include "runtime/real/real_world.h"
#include "storage/engine.h"

namespace coterie::storage {
namespace {

class RocksEncryptionTest : public ::testing::Test {
 protected:
  static constexpr std::string_view kMarker = "marker-in-key";

  void SetUp() override {
    dir_ = (std::filesystem::temp_directory_path() / "coterie-encrypted-XXXXXX").string();
    ASSERT_NE(::mkdtemp(dir_.data()), nullptr);
    std::ofstream(dir_ + "/key") << std::string(64, 'a');
  }
  void TearDown() override {
    Stop();
    std::filesystem::remove_all(dir_);
  }

  template <class T>
  T Await(runtime::Task<T> task) {
    return runtime::BlockOn(*world_, std::move(task));
  }
  void Stop() {
    encryption_.reset();
    engine_.reset();
    world_.reset();
  }
  /// Its engine has blob files, and so few descriptors that tables are opened again and again.
  void Start(bool with_key) {
    world_ = runtime::RealWorld::Create({.log_minimum = LogLevel::kError}).value();
    if (with_key) {
      encryption_ =
          Await(encryption::NodeEncryption::Open(world_.get(), dir_, {dir_ + "/key", ""})).value();
    }
    const EngineFactory factory = RocksEngineFactory(
        {.memory_bytes = 1U << 20U, .memtable_bytes = 256U << 10U, .files_max = 3});
    engine_ = Await(factory(*world_, dir_ + "/streams-large")).value();
  }
  void StartRewriting() {
    ASSERT_TRUE(Await(encryption_->Start([] { return std::uint64_t{1} << 40U; })));
  }
  runtime::Task<bool> Wait() {
    co_await runtime::Sleep(world_->executor(), 1ms);
    co_return true;
  }

  std::string DrawnValue(std::size_t size) {
    std::string value;
    while (value.size() < size) PutFixed64(value, random_.Next());
    return value;
  }
  void WriteAndFlush() {
    Batch batch;
    for (int i = 0; i < 20; ++i) {
      const std::string key = fmt::format("{}/{:04}", kMarker, random_.Below(500));
      batch.Put(key, model_[key] = DrawnValue(i == 0 ? 5000 : 100));
    }
    ASSERT_TRUE(engine_->Write(std::move(batch)));
    ASSERT_TRUE(Await(engine_->Flush()));
  }
  void IngestFile() {
    const std::string key = fmt::format("{}/file/{}", kMarker, random_.Next());
    const std::string& value = model_[key] = DrawnValue(600'000);
    const auto ingestion = engine_->Ingest(
        {.for_each = [key, value](const SortedRecords::Visitor& visit) { visit(key, value); },
         .bytes = value.size()});
    while (!ingestion->Poll().value()) Await(Wait());
  }
  void ExpectModel() {
    std::map<std::string, std::string> found;
    const auto at = engine_->Iterate("", "");
    for (at->SeekToFirst(); at->Valid(); at->Next()) found.emplace(at->key(), at->value());
    ASSERT_TRUE(at->status()) << Describe(at->status().error());
    ASSERT_TRUE(found == model_);
  }
  /// Writes, flushes and compactions go on for the first steps of the rewriting.
  void AwaitRewriting() {
    using State = encryption::EncryptionReport::State;
    for (int step = 0; step < 20 || encryption_->report().state != State::kEncrypted; ++step) {
      ASSERT_EQ(encryption_->report().error, "");
      if (step < 20) WriteAndFlush();
      if (step == 3) IngestFile();
      if (step % 8 == 0 && step < 20) ExpectModel();
      Await(Wait());
    }
    ExpectModel();
  }

  /// The engine's files that have content, by name.
  std::map<std::string, std::string> Files() const {
    std::map<std::string, std::string> files;
    for (const auto& entry : std::filesystem::directory_iterator(dir_ + "/streams-large")) {
      std::ifstream file(entry.path(), std::ios::binary);
      std::string bytes(std::istreambuf_iterator<char>(file), {});
      if (!bytes.empty()) files[entry.path().filename().string()] = std::move(bytes);
    }
    return files;
  }
  void ExpectAllEncrypted() {
    for (const auto& [name, bytes] : Files()) {
      const auto header = encryption::FileHeader::Parse(bytes);
      ASSERT_TRUE(header) << name;
      EXPECT_EQ(fmt::format("{:016x}", header->key_id), encryption_->report().data_key) << name;
      EXPECT_FALSE(bytes.contains(kMarker)) << name;
    }
  }

  std::string dir_;
  Random random_{1};
  std::map<std::string, std::string> model_;
  std::unique_ptr<runtime::RealWorld> world_;
  std::unique_ptr<Engine> engine_;
  std::unique_ptr<encryption::NodeEncryption> encryption_;
};

// Tables, blob files, ingested files and the open manifest are all rewritten beneath the engine.
TEST_F(RocksEncryptionTest, IsTurnedOnAndRotatedWhileTheEngineWorks) {
  Start(/*with_key=*/false);
  for (int i = 0; i < 5; ++i) WriteAndFlush();
  IngestFile();
  Stop();
  Start(/*with_key=*/true);
  WriteAndFlush();
  std::string marked;
  for (const auto& [name, bytes] : Files()) {
    if (bytes.contains(kMarker)) marked += name + " ";
  }
  for (const char* kind : {".sst", ".blob", "MANIFEST"})
    EXPECT_TRUE(marked.contains(kind)) << marked;

  StartRewriting();
  ASSERT_NO_FATAL_FAILURE(AwaitRewriting());
  ExpectAllEncrypted();
  for (int round = 0; round < 2; ++round) {
    ASSERT_TRUE(Await(encryption_->Rotate()));
    ASSERT_NO_FATAL_FAILURE(AwaitRewriting());
    ExpectAllEncrypted();
    EXPECT_EQ(world_->conditions().critical(), nullptr);
    Stop();
    Start(/*with_key=*/true);
    StartRewriting();
    ExpectModel();
  }
}

}  // namespace
}  // namespace coterie::storage
