// A node writes files in each of the ways that a real one does, while encryption is turned on, its
// keys are rotated, and it crashes. Whatever was acknowledged must be there after each start.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/coding.h"
#include "encryption/mutants.h"
#include "encryption/node_encryption.h"
#include "runtime/sim/simulation.h"
#include "storage/durable_dir.h"
#include "storage/wal.h"

namespace coterie::encryption {
namespace {

using runtime::Task;
using runtime::World;

constexpr std::string_view kRotationMarker = "a marker in plain text";
constexpr ShardId kRotationShard{1};
constexpr std::size_t kAuditBlockBytes = 4096;  // so that a crash tears no acknowledged block
constexpr char kRotationKeyFile[] = "/etc/keys";

std::string MarkedContent(std::uint64_t number, std::size_t size) {
  const std::string line = fmt::format("{:08} {}\n", number, kRotationMarker);
  std::string content;
  while (content.size() < size) content += line;
  content.resize(size);
  return content;
}

std::string ChunkPath(std::uint64_t number) { return fmt::format("/disk/chunks/{}", number); }
std::string ChunkContent(std::uint64_t number) { return MarkedContent(number, 9000 + number); }
std::string NumberedMasterKey(std::uint64_t number) { return fmt::format("{:064x}\n", number); }

Status Expect(bool holds, std::string_view what) {
  return holds ? Ok() : Status(Fail(ErrorCode::kCorruptState, std::string(what)));
}

class RotatingNode {
 public:
  explicit RotatingNode(std::uint64_t seed) : sim_({.seed = seed, .chaos = true}) {
    sim_.SetDisk(node_, {.slow = 0.01, .slow_max = 3ms});
    sim_.OnCrash([this](runtime::NodeHandle, const std::string& why) { violation_ = why; });
  }

  /// Returns the first violation; empty if there is none.
  std::string Run(int crashes) {
    Boot();
    sim_.RunFor(60ms);
    if (CountMarkedFiles() < 4) return "the markers are not found in plain text";
    has_key_ = true;
    for (int i = 0; i < crashes && violation_.empty(); ++i) {
      Crash();
      Boot();
      sim_.RunFor(Duration(sim_.random().Between(0, Duration(90ms).count())));
    }
    if (violation_.empty()) Finish();
    return violation_;
  }

  int crashes_while_rewriting() const { return crashes_while_rewriting_; }

 private:
  void Boot() {
    sim_.Start(node_, [this](World& world) { return Report(Main(&world)); });
  }
  void Crash() {
    if (Is(EncryptionReport::State::kRewriting)) ++crashes_while_rewriting_;
    sim_.Kill(node_,
              sim_.random().Chance(0.7) ? runtime::Death::kMachine : runtime::Death::kProcess);
    encryption_ = nullptr;
    serving_ = false;
  }
  bool Is(EncryptionReport::State state) const {
    return encryption_ != nullptr && encryption_->report().state == state;
  }

  /// The last rotation must end under load, and the newest master key alone must then do.
  void Finish() {
    Crash();
    rotates_ = false;
    Boot();
    const auto done = [this] {
      return !violation_.empty() || Is(EncryptionReport::State::kEncrypted);
    };
    if (!sim_.RunUntil(done, 20s)) violation_ = "the rotation does not end";
    if (!violation_.empty()) return;
    const std::string data_key = encryption_->report().data_key;
    Crash();
    if (CountMarkedFiles() > 0) violation_ = "a marker is in a file";
    for (const std::string& path : sim_.disk(node_).Files()) {
      const auto header = FileHeader::Parse(StoredBytes(path));
      if (header && fmt::format("{:016x}", header->key_id) != data_key) {
        violation_ = path + " has an old key";
      }
    }
    oldest_master_ = newest_master_;
    Boot();
    const auto serving = [this] { return serving_ || !violation_.empty(); };
    if (!sim_.RunUntil(serving, 20s)) violation_ = "the node does not start";
  }

  std::string StoredBytes(const std::string& path) {
    const runtime::DiskImage::InodePtr& inode = *sim_.disk(node_).Find(path);
    return inode->Read(0, inode->size());
  }
  int CountMarkedFiles() {
    int count = 0;
    for (const std::string& path : sim_.disk(node_).Files()) {
      if (StoredBytes(path).contains(kRotationMarker)) ++count;
    }
    return count;
  }

  Task<void> Report(Task<Status> task) {
    const Status ended = co_await std::move(task);
    if (!ended && violation_.empty()) violation_ = Describe(ended.error());
  }

  Task<Status> WriteKeyFile(World* world) const {
    std::string text;
    for (std::uint64_t n = newest_master_; n >= oldest_master_; --n) text += NumberedMasterKey(n);
    return runtime::ReplaceFile(world->disk(), kRotationKeyFile, text);
  }

  Task<Status> Main(World* world) {
    for (const char* directory : {"/etc", "/data/jobs", "/disk/chunks"}) {
      COT_CO_TRY(co_await storage::MakeDirDurable(world->disk(), directory));
    }
    std::unique_ptr<NodeEncryption> encryption;
    if (has_key_) {
      COT_CO_TRY(co_await WriteKeyFile(world));
      COT_CO_ASSIGN(encryption,
                    co_await NodeEncryption::Open(world, "/data", {kRotationKeyFile, ""}));
      encryption->files()->keys.AddChunkDirectory("/disk/chunks");
    }
    COT_CO_ASSIGN(const auto wal,
                  co_await storage::Wal::Open(*world, "/data/wal", {.segment_bytes = 128U << 10U}));
    COT_CO_TRY(CheckLog(*wal));
    COT_CO_TRY(co_await CheckFiles(world));
    runtime::Scope tasks;
    tasks.Spawn(Report(AppendToLog(world, wal.get())));
    tasks.Spawn(Report(AppendToAudit(world)));
    tasks.Spawn(Report(ReplaceState(world)));
    tasks.Spawn(Report(TurnOverChunks(world)));
    if (has_key_) {
      COT_CO_TRY(co_await encryption->Start([] { return std::uint64_t{1} << 30U; }));
      encryption_ = encryption.get();
      if (rotates_) tasks.Spawn(Report(RotateKeys(world)));
    }
    serving_ = true;
    co_await runtime::Sleep(world->executor(), 1000s);
    co_return Ok();
  }

  Status CheckLog(storage::Wal& wal) {
    COT_TRY(Expect(wal.cut().empty(), wal.cut()));
    const storage::WalShard log = wal.TakeRecovered()[kRotationShard];
    for (const storage::WalEntry& entry : log.entries) {
      COT_TRY(Expect(entry.payload == MarkedContent(entry.index.value, 300), "a wrong entry"));
    }
    const std::uint64_t last = log.compacted.value + log.entries.size();
    COT_TRY(Expect(last >= logged_, "an entry is lost"));
    logged_ = last;
    return Ok();
  }

  Task<Status> CheckFiles(World* world) {
    constexpr std::size_t kBytesMax = 64U << 20U;
    runtime::Disk& disk = world->disk();
    if (!audited_.empty()) {
      COT_CO_ASSIGN(const auto audit,
                    co_await runtime::ReadFile(disk, "/data/audit.log", kBytesMax));
      for (const std::uint64_t block : audited_) {
        const std::size_t at = std::min(block * kAuditBlockBytes, audit.size());
        COT_CO_TRY(
            Expect(audit.substr(at, kAuditBlockBytes) == MarkedContent(block, kAuditBlockBytes),
                   "an appended block is lost"));
      }
    }
    if (state_ > 0) {
      COT_CO_ASSIGN(const auto state, co_await runtime::ReadFile(disk, "/data/jobs/x", kBytesMax));
      COT_CO_TRY(
          Expect(state == MarkedContent(state_, 5000) || state == MarkedContent(state_ + 1, 5000),
                 "a replaced file is old or damaged"));
    }
    for (const std::uint64_t chunk : chunks_) {
      COT_CO_ASSIGN(const auto bytes,
                    co_await runtime::ReadFile(disk, ChunkPath(chunk), kBytesMax));
      COT_CO_TRY(Expect(bytes == ChunkContent(chunk), "a chunk is damaged"));
    }
    // As a node's garbage collection does, it removes the chunks that were never acknowledged.
    COT_CO_ASSIGN(const auto names, co_await disk.List("/disk/chunks"));
    for (const std::string& name : names) {
      const std::uint64_t chunk = std::stoull(name);
      COT_CO_TRY(Expect(!removed_.contains(chunk), "a removed chunk is back"));
      if (!chunks_.contains(chunk)) COT_CO_TRY(co_await disk.Remove(ChunkPath(chunk)));
    }
    co_return Ok();
  }

  static Task<void> Pause(World* world, Duration longest) {
    co_await runtime::Sleep(world->executor(),
                            Duration(world->random().Between(0, longest.count())));
  }

  Task<Status> AppendToLog(World* world, storage::Wal* wal) {
    constexpr std::uint64_t kKept = 40;
    for (;; ++logged_) {
      co_await Pause(world, 2ms);
      storage::WalBatch batch;
      batch.PutEntry(kRotationShard, LogIndex(logged_ + 1), Term(1), 0,
                     MarkedContent(logged_ + 1, 300));
      if (logged_ > kKept) batch.PutCompaction(kRotationShard, LogIndex(logged_ - kKept), Term(1));
      COT_CO_TRY(co_await wal->Append(std::move(batch)));
    }
  }

  Task<Status> AppendToAudit(World* world) {
    COT_CO_ASSIGN(const auto file, co_await world->disk().Open("/data/audit.log",
                                                               runtime::Disk::Mode::kOpenOrCreate));
    COT_CO_TRY(co_await world->disk().SyncDir("/data"));
    COT_CO_ASSIGN(const std::uint64_t size, co_await file->Size());
    for (std::uint64_t block = (size + kAuditBlockBytes - 1) / kAuditBlockBytes;; ++block) {
      COT_CO_TRY(co_await file->WriteAndSync(block * kAuditBlockBytes,
                                             MarkedContent(block, kAuditBlockBytes)));
      audited_.insert(block);
      co_await Pause(world, 30ms);
    }
  }

  Task<Status> ReplaceState(World* world) {
    for (;;) {
      COT_CO_TRY(co_await runtime::ReplaceFile(world->disk(), "/data/jobs/x",
                                               MarkedContent(state_ + 1, 5000)));
      ++state_;
      co_await Pause(world, 10ms);
    }
  }

  Task<Status> TurnOverChunks(World* world) {
    runtime::Disk& disk = world->disk();
    for (;;) {
      const std::uint64_t created = ++next_chunk_;
      COT_CO_ASSIGN(const auto file,
                    co_await disk.Open(ChunkPath(created), runtime::Disk::Mode::kCreate));
      COT_CO_TRY(co_await file->Write(0, ChunkContent(created).substr(0, 5001)));
      co_await Pause(world, 5ms);
      COT_CO_TRY(co_await file->Write(5001, ChunkContent(created).substr(5001)));
      COT_CO_TRY(co_await file->Sync());
      COT_CO_TRY(co_await disk.SyncDir("/disk/chunks"));
      chunks_.insert(created);
      if (chunks_.size() <= 12) continue;
      const std::uint64_t oldest = chunks_.extract(chunks_.begin()).value();
      COT_CO_TRY(co_await disk.Remove(ChunkPath(oldest)));
      COT_CO_TRY(co_await disk.SyncDir("/disk/chunks"));
      removed_.insert(oldest);
    }
  }

  Task<Status> RotateKeys(World* world) {
    for (;;) {
      co_await Pause(world, 60ms);
      if (world->random().Chance(0.5)) {
        ++newest_master_;
        COT_CO_TRY(co_await WriteKeyFile(world));
      }
      COT_CO_TRY(co_await encryption_->Rotate());
    }
  }

  bool has_key_ = false;
  bool rotates_ = true;
  bool serving_ = false;
  std::uint64_t oldest_master_ = 1;
  std::uint64_t newest_master_ = 1;
  NodeEncryption* encryption_ = nullptr;
  int crashes_while_rewriting_ = 0;
  std::string violation_;

  // What has been acknowledged.
  std::uint64_t logged_ = 0;
  std::set<std::uint64_t> audited_;
  std::uint64_t state_ = 0;
  std::uint64_t next_chunk_ = 0;
  std::set<std::uint64_t> chunks_;
  std::set<std::uint64_t> removed_;

  runtime::Simulation sim_;
  const runtime::NodeHandle node_ = sim_.AddNode("n1", "10.0.0.1");
};

constexpr int kRotationCrashes = 20;

void ExpectRotationsLoseNothing(std::uint64_t first_seed, std::uint64_t seeds) {
  int interrupted = 0;
  for (std::uint64_t seed = first_seed; seed < first_seed + seeds; ++seed) {
    RotatingNode node(seed);
    ASSERT_EQ(node.Run(kRotationCrashes), "") << "seed " << seed;
    interrupted += node.crashes_while_rewriting();
  }
  EXPECT_GT(interrupted, static_cast<int>(seeds) * kRotationCrashes / 2);
}

TEST(RotationSim, CrashesLoseNothing) { ExpectRotationsLoseNothing(1, 8); }
TEST(RotationSim, CrashesLoseNothingWithMoreSeeds) { ExpectRotationsLoseNothing(100, 200); }

TEST(RotationSim, FindsEveryMutant) {
  using enum EncryptionMutant;
  for (const EncryptionMutant mutant :
       {kRenamesUnsyncedCopy, kSkipsDirectorySync, kIgnoresConcurrentWrites, kKeepsOldHandle,
        kResurrectsRemovedFile, kUsesKeyBeforeStoringIt}) {
    active_encryption_mutant = mutant;
    bool found = false;
    for (std::uint64_t seed = 1; seed <= 200 && !found; ++seed) {
      found = !RotatingNode(seed).Run(kRotationCrashes).empty();
    }
    active_encryption_mutant = kNone;
    EXPECT_TRUE(found) << "mutant " << static_cast<int>(mutant);
  }
}

}  // namespace
}  // namespace coterie::encryption
