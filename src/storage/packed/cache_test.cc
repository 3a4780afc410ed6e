// The cache beside the Engine behind it: equal results in drawn histories, and the reads it saves.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <utility>

#include "base/coding.h"
#include "base/knob.h"
#include "base/random.h"
#include "storage/packed/memory.h"
#include "storage/packed/mutant.h"
#include "storage/packed_cache.h"

namespace coterie::storage {
namespace {

/// Counts its reads and fails on request. Ingested records appear one poll before it says so.
class FaultyMap final : public Engine {
 public:
  using Map = std::map<std::string, std::string, std::less<>>;

  Status Write(Batch batch) override {
    if (std::exchange(fails_write, false)) return Fail(ErrorCode::kIo);
    if (map_.use_count() > 1) map_ = std::make_shared<Map>(*map_);
    for (const auto& [kind, key, value] : batch.changes()) {
      if (kind == Batch::Kind::kPut) (*map_)[key] = value;
      if (kind == Batch::Kind::kDelete) map_->erase(key);
      if (kind == Batch::Kind::kDeleteRange && key < value)
        map_->erase(map_->lower_bound(key), map_->lower_bound(value));
    }
    return Ok();
  }
  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    return std::make_unique<LateIngestion>(*this, BatchOf(records));
  }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView*) const override {
    return std::make_unique<Cursor>(*this, std::move(lower), std::move(upper));
  }
  Result<std::optional<std::string>> Get(std::string_view key, const ReadView*) const override {
    const auto found = map_->find(key);
    return found == map_->end() ? std::nullopt : std::optional(found->second);
  }
  std::unique_ptr<ReadView> View() const override { return nullptr; }
  runtime::Task<Status> Flush() override { co_return Ok(); }
  void Reclaim(std::string_view, std::string_view) override {}
  std::uint64_t ApproximateBytes(std::string_view, std::string_view) const override { return 0; }

  mutable std::size_t reads = 0;
  std::size_t failing_read = 0;
  bool fails_write = false;

 private:
  class LateIngestion final : public Ingestion {
   public:
    LateIngestion(Engine& engine, Batch batch) : engine_(engine), batch_(std::move(batch)) {}
    Result<bool> Poll() override {
      if (++polls_ == 2) COT_TRY(engine_.Write(batch_));
      return polls_ > 2;
    }

   private:
    Engine& engine_;
    const Batch batch_;
    int polls_ = 0;
  };

  class Cursor final : public Iterator {
   public:
    Cursor(const FaultyMap& engine, std::string lower, std::string upper)
        : engine_(engine), map_(engine.map_), lower_(std::move(lower)), upper_(std::move(upper)) {}
    bool Valid() const override {
      return !failed_ && at_ != map_->end() && key() >= lower_ && key() < upper_;
    }
    void Seek(std::string_view key) override {
      MoveTo(map_->lower_bound(std::max<std::string_view>(key, lower_)));
    }
    void SeekForPrev(std::string_view key) override {
      key < upper_ ? MoveBefore(map_->upper_bound(key)) : SeekToLast();
    }
    void SeekToFirst() override { Seek(lower_); }
    void SeekToLast() override { MoveBefore(map_->lower_bound(upper_)); }
    void Next() override { MoveTo(std::next(at_)); }
    void Prev() override { MoveBefore(at_); }
    std::string_view key() const override { return at_->first; }
    std::string_view value() const override { return at_->second; }
    Status status() const override { return failed_ ? Status(Fail(ErrorCode::kIo)) : Ok(); }

   private:
    void MoveTo(Map::const_iterator to) {
      at_ = to;
      if (++engine_.reads == engine_.failing_read) failed_ = true;
    }
    void MoveBefore(Map::const_iterator to) {
      MoveTo(to == map_->begin() ? map_->end() : std::prev(to));
    }

    const FaultyMap& engine_;
    const std::shared_ptr<const Map> map_;
    const std::string lower_;
    const std::string upper_;
    Map::const_iterator at_ = map_->end();
    bool failed_ = false;
  };

  std::shared_ptr<Map> map_ = std::make_shared<Map>();
};

std::string Versioned(std::string prefix, std::uint64_t version) {
  PutBigEndian64(prefix, ~version);
  return prefix;
}

std::string ContentOf(const PackedBlock& block) {
  std::string all;
  for (std::size_t i = 0; i < block.size(); ++i) all.append(block.key(i)).append(block.value(i));
  return all;
}

/// Draws operations on one Engine. Each returns whether the cache has agreed with it.
class DrawnHistory {
 public:
  DrawnHistory(Random& random, std::shared_ptr<PackedMemory> memory)
      : random_(random), cached_(WithPackedCache(stored_, std::move(memory), "k", "l")) {}

  bool Step() {
    const std::uint64_t kind = random_.Below(100);
    if (kind < 25) return ingestion_ == nullptr ? Write() : Poll();
    if (kind < 27) return ingestion_ == nullptr ? Ingest() : Poll();
    if (kind < 55) return LookUp();
    return Read(readers_[random_.Below(2)]);
  }

 private:
  struct Reader {
    std::unique_ptr<Iterator> cached;
    std::unique_ptr<Iterator> stored;
  };

  std::string Prefix() {
    const std::uint64_t row = random_.Below(120);
    const char space = row < 2 ? 'j' : 'k';
    return fmt::format("{}{}{}{}.", space, row % 3, std::string(row % 3 * 9, '\xfe'), row);
  }
  std::string Key() { return Versioned(Prefix(), random_.Below(4)); }
  std::string Position() {
    const std::string key = Key() + '\0';
    return key.substr(0, key.size() - random_.Below(random_.Chance(0.5) ? 2 : key.size()));
  }
  std::string Value() {
    const std::uint64_t large = knob_seed == 0 ? 90'000 : 2500;
    const std::uint64_t size = random_.Below(random_.Chance(0.02) ? large : 20);
    return std::string(size, static_cast<char>(random_.Below(256)));
  }

  bool Write() {
    Batch batch;
    for (std::uint64_t left = 1 + random_.Below(8); left > 0; --left) {
      const std::uint64_t kind = random_.Below(100);
      std::string key = kind == 0 ? Position() : Key();
      if (kind == 0) {
        batch.DeleteRange(std::move(key), Position());
      } else if (kind < 30) {
        batch.Delete(std::move(key));
      } else {
        batch.Put(std::move(key), Value());
      }
    }
    const bool fails = stored_.fails_write = random_.Chance(0.01);
    return cached_->Write(std::move(batch)).has_value() != fails &&
           (pinned_ == nullptr || ContentOf(*pinned_) == pinned_content_);
  }
  bool Ingest() {
    std::map<std::string, std::optional<std::string>> records;
    for (std::uint64_t left = 1 + random_.Below(6); left > 0; --left) {
      records[Key()] = random_.Chance(0.3) ? std::nullopt : std::optional(Value());
    }
    ingestion_ = cached_->Ingest({.for_each = [records](const SortedRecords::Visitor& visit) {
      for (const auto& [key, value] : records) visit(key, value);
    }});
    return true;
  }
  bool Poll() {
    const Result<bool> done = ingestion_->Poll();
    if (done && *done) ingestion_.reset();
    return done.has_value();
  }

  /// Returns whether a read of the Engine has failed during `read`.
  bool WithFaults(const auto& read) {
    stored_.failing_read = random_.Chance(0.05) ? stored_.reads + 1 + random_.Below(6) : SIZE_MAX;
    read();
    return std::exchange(stored_.failing_read, 0) <= stored_.reads;
  }
  bool LookUp() {
    const std::string prefix = Prefix();
    const std::optional<Engine::Record> expected = *stored_.FirstVersion(prefix);
    Result<std::optional<Engine::Record>> got = std::optional<Engine::Record>();
    const bool failed = WithFaults([&] { got = cached_->FirstVersion(prefix); });
    if (!got) return failed;
    if (!expected || !*got) return !expected && !*got;
    return (*got)->key == expected->key && (*got)->value == expected->value;
  }

  bool Read(Reader& reader) {
    if (reader.cached == nullptr || random_.Chance(0.4)) {
      const std::string lower = random_.Chance(0.5) ? "k" : Position();
      const std::string upper = random_.Chance(0.5) ? "l" : Position();
      reader = {.cached = cached_->IteratePacked(lower, upper),
                .stored = stored_.Iterate(lower, upper, nullptr)};
    }
    const std::uint64_t direction = random_.Below(2);
    for (std::uint64_t left = random_.Below(50); left > 0; --left) {
      const bool steps = reader.stored->Valid() && random_.Chance(0.9);
      const std::uint64_t kind = steps ? direction : 2 + random_.Below(4);
      const std::string position = steps ? "" : Position();
      Move(*reader.stored, kind, position);
      const bool failed = WithFaults([&] { Move(*reader.cached, kind, position); });
      if (!reader.cached->status()) return !std::exchange(reader, {}).cached->Valid() && failed;
      if (!Agree(reader) || (random_.Chance(0.05) && !MoveInBlock(reader))) return false;
    }
    return true;
  }
  static void Move(Iterator& at, std::uint64_t kind, std::string_view position) {
    if (kind < 2) return kind == 0 ? at.Next() : at.Prev();
    if (kind < 4) return kind == 2 ? at.Seek(position) : at.SeekForPrev(position);
    kind == 4 ? at.SeekToFirst() : at.SeekToLast();
  }
  static bool Agree(const Reader& reader) {
    const auto& [cached, stored] = reader;
    if (!cached->Valid() || !stored->Valid()) return cached->Valid() == stored->Valid();
    return cached->key() == stored->key() && cached->value() == stored->value();
  }
  bool MoveInBlock(Reader& reader) {
    if (!reader.cached->Valid()) return true;
    auto [block, begin, at, end] = reader.cached->packed();
    if (block == nullptr) return true;
    if (random_.Chance(0.1)) pinned_content_ = ContentOf(*(pinned_ = block->Pin()));
    const std::size_t to = begin + random_.Below(end - begin);
    reader.cached->MoveInBlock(to);
    for (; at < to && reader.stored->Valid(); ++at) reader.stored->Next();
    for (; at > to && reader.stored->Valid(); --at) reader.stored->Prev();
    const std::string key = block->key(to);
    const bool repeats =
        to > 0 && block->key(to - 1).starts_with(key.substr(0, key.size() - Engine::kVersionBytes));
    return Agree(reader) && block->repeats_key(to) == repeats &&
           block->suffix(to).size() >= Engine::kVersionBytes;
  }

  Random& random_;
  FaultyMap stored_;
  const std::unique_ptr<Engine> cached_;
  std::unique_ptr<Ingestion> ingestion_;
  Reader readers_[2];
  std::shared_ptr<const PackedBlock> pinned_;
  std::string pinned_content_;
};

/// Two engines share a memory whose capacity changes. Returns the first seed that fails, or 0.
std::uint64_t FirstFailingSeed(std::uint64_t seeds) {
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    knob_seed = seed % 5 == 0 ? 0 : seed;
    Random random(seed);
    Metrics metrics;
    const auto memory = NewPackedMemory(metrics, SIZE_MAX);
    DrawnHistory histories[] = {{random, memory}, {random, memory}};
    std::size_t capacity = 0;
    for (int step = 0; step < 4000; ++step) {
      if (step % 400 == 0) memory->Resize(capacity = std::size_t{256} << random.Below(14));
      if (!histories[random.Below(2)].Step() || memory->use().bytes > capacity) return seed;
    }
  }
  return 0;
}

class PackedCache : public ::testing::Test {
 protected:
  static constexpr std::size_t kCapacity = 2U << 20;

  void TearDown() override {
    knob_seed = 0;
    active_packed_mutant = PackedMutant::kNone;
    cached.reset();
    memory->Resize(0);
    EXPECT_EQ(memory->use().bytes, 0U);
  }

  static std::string Row(char table, std::size_t row) {
    return fmt::format("k{} has a long common prefix {:07}.", table, row);
  }
  void Put(char table, std::size_t row, std::uint64_t version = 1) {
    Batch batch;
    batch.Put(Versioned(Row(table, row), version), std::string(60, 'v'));
    ASSERT_TRUE(cached->Write(std::move(batch)));
  }
  void Fill(char table, std::size_t rows) {
    for (std::size_t row = 0; row < rows; ++row) Put(table, row);
  }
  /// Both return the reads of the Engine.
  std::size_t Scan(char table, bool backward = false) {
    stored.reads = 0;
    const auto at = cached->IteratePacked({'k', table}, {'k', table, '~'});
    backward ? at->SeekToLast() : at->SeekToFirst();
    while (at->Valid()) backward ? at->Prev() : at->Next();
    return stored.reads;
  }
  std::size_t LookUp(char table, std::size_t rows, std::size_t lookups) {
    stored.reads = 0;
    for (; lookups > 0; --lookups)
      EXPECT_TRUE(*cached->FirstVersion(Row(table, random.Below(rows))));
    return stored.reads;
  }

  Random random{1};
  Metrics metrics;
  FaultyMap stored;
  std::shared_ptr<PackedMemory> memory = NewPackedMemory(metrics, kCapacity);
  std::unique_ptr<Engine> cached = WithPackedCache(stored, memory, "k", "l");
};

TEST_F(PackedCache, AgreesWithItsEngine) { EXPECT_EQ(FirstFailingSeed(20), 0U); }

TEST_F(PackedCache, MutantsDie) {
  for (int mutant = 1; mutant <= std::to_underlying(PackedMutant::kIteratorSeesLaterWrites);
       ++mutant) {
    active_packed_mutant = static_cast<PackedMutant>(mutant);
    EXPECT_NE(FirstFailingSeed(20), 0U) << "mutant " << mutant;
  }
}

TEST_F(PackedCache, OneScanServesBothDirectionsThroughWrites) {
  Fill('a', 10'000);
  EXPECT_LE(Scan('a', /*backward=*/true), 10'010U);
  EXPECT_LE(memory->use().bytes, 10'000U * 92);  // the records have 103 bytes
  for (std::uint64_t version = 2; version < 5000; ++version)
    Put('a', random.Below(20) * 500, version);
  EXPECT_EQ(Scan('a') + Scan('a', /*backward=*/true) + LookUp('a', 10'000, 100), 0U);
}

TEST_F(PackedCache, PlainIteratorsReadTheEngine) {
  Fill('a', 10);
  Scan('a');
  stored.failing_read = stored.reads + 1;
  const auto at = cached->Iterate("k", "l");
  at->SeekToFirst();
  EXPECT_FALSE(at->status());
}

TEST_F(PackedCache, LookupsAloneLoadATable) {
  Fill('a', 10'000);
  EXPECT_LE(LookUp('a', 10'000, 2000), 11'000U);
  EXPECT_LE(LookUp('a', 10'000, 2000), 20U);
}

TEST_F(PackedCache, LookupsInALargeTableLoadLittle) {
  Fill('a', 200'000);
  LookUp('a', 200'000, 2000);
  EXPECT_LE(LookUp('a', 200'000, 20'000), 4 * 20'000U);
}

TEST_F(PackedCache, LongScansAndAppendsKeepHotBlocks) {
  Fill('a', 5000);
  Fill('b', 60'000);
  Scan('a');
  for (int round = 0; round < 3; ++round) {
    EXPECT_LE(Scan('b'), round == 0 ? 60'100U : 47'000U);  // LRU would never hit
    EXPECT_EQ(Scan('a'), 0U);
  }
  for (std::size_t row = 0; row < 60'000; ++row) {
    EXPECT_FALSE(*cached->FirstVersion(Row('c', row)));
    Put('c', row);
  }
  EXPECT_EQ(Scan('a'), 0U);
}

TEST_F(PackedCache, ARepeatedScanDisplacesIdleBlocks) {
  Fill('a', 30'000);
  Fill('b', 15'000);
  Scan('a');
  for (int round = 0; round < 3; ++round) Scan('b');
  EXPECT_LE(Scan('b'), 300U);
}

TEST_F(PackedCache, DeletedRowsFreeTheirBlocks) {
  Fill('a', 10'000);
  Scan('a');
  Batch batch;
  for (std::size_t row = 0; row < 5000; ++row) batch.Delete(Versioned(Row('a', row), 1));
  batch.DeleteRange(Row('a', 5000), "l");
  ASSERT_TRUE(cached->Write(std::move(batch)));
  EXPECT_LE(memory->use().bytes, 2000U);
  EXPECT_EQ(Scan('a'), 0U);
}

}  // namespace
}  // namespace coterie::storage
