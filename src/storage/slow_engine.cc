#include "storage/slow_engine.h"

#include <set>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "base/random.h"
#include "runtime/scope.h"
#include "storage/nonblocking_read.h"
#include "storage/write_stall.h"

namespace coterie::storage {
namespace {

/// A cache of keys, and a disk that is sometimes behind.
class DrawnDisk {
 public:
  DrawnDisk(runtime::World& world, std::uint64_t seed)
      : world_(world), random_(seed), pressure_(world) {}

  /// Whether a read of `key` fails for a miss.
  bool Misses(std::string_view key) {
    const std::uint32_t block = Crc32c(key);
    if (!cached_.insert(block).second || !random_.Chance(kMissChance)) return false;
    pressure_.NoteDiskRead();
    ReadAttempts* const attempts = ReadAttempts::Current();
    if (attempts == nullptr) return false;
    auto fetch = std::make_shared<DiskRead>(world_.executor(), key.size());
    scope_.Spawn(Fetch(fetch));
    attempts->Miss(block, std::move(fetch));
    return true;
  }

  void OnWrite() {
    if (random_.Chance(kEvictionChance)) cached_.clear();
    if (pressure_.stall() == WriteStall::kNone && random_.Chance(kStallChance)) {
      scope_.Spawn(Stall());
    }
  }

 private:
  static constexpr double kMissChance = 0.25;
  static constexpr double kEvictionChance = 0.1;
  static constexpr double kStallChance = 0.005;

  runtime::Task<void> Fetch(std::shared_ptr<DiskRead> fetch) {
    const DiskRead::Completion completion{*fetch};
    const auto time = std::chrono::microseconds(random_.Between(50, 8000));
    co_await runtime::Sleep(world_.executor(), time);
  }

  runtime::Task<void> Stall() {
    pressure_.SetStall(random_.Chance(0.3) ? WriteStall::kStop : WriteStall::kDelay);
    const auto time = std::chrono::milliseconds(random_.Between(1, 300));
    co_await runtime::Sleep(world_.executor(), time);
    pressure_.SetStall(WriteStall::kNone);
  }

  runtime::World& world_;
  Random random_;
  std::set<std::uint32_t> cached_;
  EnginePressure pressure_;
  runtime::Scope scope_;
};

class MissingIterator final : public Iterator {
 public:
  MissingIterator(DrawnDisk& disk, std::unique_ptr<Iterator> all)
      : disk_(disk), all_(std::move(all)) {}

  bool Valid() const override { return !missed_ && all_->Valid(); }
  void Seek(std::string_view key) override {
    all_->Seek(key);
    Draw();
  }
  void SeekForPrev(std::string_view key) override {
    all_->SeekForPrev(key);
    Draw();
  }
  void SeekToFirst() override {
    all_->SeekToFirst();
    Draw();
  }
  void SeekToLast() override {
    all_->SeekToLast();
    Draw();
  }
  void Next() override {
    COT_ASSERT(Valid());
    all_->Next();
    Draw();
  }
  void Prev() override {
    COT_ASSERT(Valid());
    all_->Prev();
    Draw();
  }
  std::string_view key() const override {
    COT_ASSERT(Valid());
    return all_->key();
  }
  std::string_view value() const override {
    COT_ASSERT(Valid());
    return all_->value();
  }
  Status status() const override { return missed_ ? Status(CacheMiss()) : all_->status(); }

 private:
  void Draw() { missed_ = missed_ || (all_->Valid() && disk_.Misses(all_->key())); }

  DrawnDisk& disk_;
  const std::unique_ptr<Iterator> all_;
  bool missed_ = false;
};

class MissingEngine final : public Engine {
 public:
  MissingEngine(runtime::World& world, std::unique_ptr<Engine> all, std::uint64_t seed)
      : all_(std::move(all)), disk_(world, seed) {}

  Status Write(Batch batch) override {
    disk_.OnWrite();
    return all_->Write(std::move(batch));
  }
  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    disk_.OnWrite();
    return all_->Ingest(std::move(records));
  }
  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadView* view) const override {
    if (disk_.Misses(key)) return CacheMiss();
    return all_->Get(key, view);
  }
  std::unique_ptr<ReadView> View() const override { return all_->View(); }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override {
    return std::make_unique<MissingIterator>(
        disk_, all_->Iterate(std::move(lower), std::move(upper), view));
  }
  runtime::Task<Status> Flush() override { return all_->Flush(); }
  void Reclaim(std::string_view lower, std::string_view upper) override {
    all_->Reclaim(lower, upper);
  }
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override {
    return all_->ApproximateBytes(lower, upper);
  }

 private:
  const std::unique_ptr<Engine> all_;
  mutable DrawnDisk disk_;
};

runtime::Task<Result<std::unique_ptr<Engine>>> OpenMissingEngine(EngineFactory factory,
                                                                 runtime::World& world,
                                                                 std::string dir,
                                                                 std::uint64_t seed) {
  seed ^= Crc32c(dir);
  COT_CO_ASSIGN(auto engine, co_await factory(world, std::move(dir)));
  co_return std::make_unique<MissingEngine>(world, std::move(engine), seed);
}

}  // namespace

EngineFactory WithMissesAndStalls(EngineFactory factory, std::uint64_t seed) {
  return [factory = std::move(factory), seed](runtime::World& world, std::string dir) {
    return OpenMissingEngine(factory, world, std::move(dir), seed);
  };
}

}  // namespace coterie::storage
