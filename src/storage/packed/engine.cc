// The Engine that keeps a BlockMap equal to the Engine behind it.

#include <utility>

#include "storage/packed/hints.h"
#include "storage/packed/iterator.h"
#include "storage/packed/mutant.h"
#include "storage/packed_cache.h"
#include "storage/uncached_scan.h"

namespace coterie::storage {
namespace {

/// If it is destroyed early, the records may still arrive, so the fence stays.
class FencedIngestion final : public Ingestion {
 public:
  FencedIngestion(std::unique_ptr<Ingestion> stored, std::shared_ptr<BlockMap::Fence> fence)
      : stored_(std::move(stored)), fence_(std::move(fence)) {}
  Result<bool> Poll() override {
    COT_ASSIGN(const bool done, stored_->Poll());
    fence_->done = done;
    return done;
  }
  bool flushed_earlier_batches() const override { return stored_->flushed_earlier_batches(); }

 private:
  const std::unique_ptr<Ingestion> stored_;
  const std::shared_ptr<BlockMap::Fence> fence_;
};

bool RecordBeginsWith(const PackedBlock& block, std::size_t i, std::string_view prefix) {
  const std::size_t shared = std::min(prefix.size(), block.prefix().size());
  return block.prefix().starts_with(prefix.substr(0, shared)) &&
         block.suffix(i).starts_with(prefix.substr(shared));
}

class PackedEngine final : public Engine {
 public:
  PackedEngine(Engine& stored, std::shared_ptr<PackedMemory> memory, std::string lower,
               std::string upper)
      : stored_(stored),
        source_{.stored = stored,
                .blocks = BlockMap(std::move(memory), std::move(lower), std::move(upper))} {}

  Status Write(Batch batch) override {
    DetachIterators();
    source_.blocks.Follow(batch);
    Status written = stored_.Write(std::move(batch));
    if (!written && !COT_PACKED_MUTANT(kKeepsFailedWrite)) source_.blocks.Clear();
    return written;
  }
  std::unique_ptr<Ingestion> Ingest(SortedRecords records) override {
    DetachIterators();
    std::shared_ptr<BlockMap::Fence> fence = source_.blocks.FenceOff(records);
    std::unique_ptr<Ingestion> ingestion = stored_.Ingest(std::move(records));
    if (fence == nullptr) return ingestion;
    return std::make_unique<FencedIngestion>(std::move(ingestion), std::move(fence));
  }

  std::unique_ptr<Iterator> IteratePacked(std::string lower, std::string upper) const override {
    const KeyInterval space = source_.blocks.space();
    // Pieces are opened one by one, so they could show a part of an ingestion.
    if (lower < space.lower || upper.empty() || upper > space.upper || UncachedScan::Active() ||
        source_.blocks.IsFenced({.lower = lower, .upper = upper})) {
      return stored_.Iterate(std::move(lower), std::move(upper));
    }
    return std::make_unique<PackedIterator>(source_, std::move(lower), std::move(upper));
  }
  PackedRecords PeekFirstVersion(std::string_view prefix) const override {
    std::string_view position = prefix;
    return FindFirstVersion(prefix, position);
  }
  Result<std::optional<Record>> FirstVersion(std::string_view prefix) const override {
    std::string_view position = prefix;
    PackedRecords found = FindFirstVersion(prefix, position);
    if (found.block == nullptr &&
        source_.credit.OnMiss(stored_, source_.blocks, std::string(position),
                              ReadDirection::kForward)) {
      found = PeekFirstVersion(prefix);
    }
    if (found.block == nullptr) return stored_.FirstVersion(prefix);
    if (found.at == found.end) return std::optional<Record>();
    return Record{.key = found.block->key(found.at),
                  .value = std::string(found.block->value(found.at))};
  }

  Result<std::optional<std::string>> Get(std::string_view key,
                                         const ReadView* view) const override {
    return stored_.Get(key, view);
  }
  std::unique_ptr<ReadView> View() const override { return stored_.View(); }
  std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                    const ReadView* view) const override {
    return stored_.Iterate(std::move(lower), std::move(upper), view);
  }
  runtime::Task<Status> Flush() override { return stored_.Flush(); }
  void Reclaim(std::string_view lower, std::string_view upper) override {
    stored_.Reclaim(lower, upper);
  }
  std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const override {
    return stored_.ApproximateBytes(lower, upper);
  }

  void Evict(KeyInterval keys) { source_.blocks.DropOverlapping(keys); }

 private:
  void DetachIterators() {
    if (COT_PACKED_MUTANT(kIteratorSeesLaterWrites)) return;
    while (!source_.iterators.empty()) source_.iterators.back()->Detach();
  }

  /// Searches from `position` on. After a miss, that is where a block is missing.
  PackedRecords FindFirstVersion(std::string_view prefix, std::string_view& position) const {
    BlockMap& blocks = source_.blocks;
    while (CachedBlock* const block = blocks.Find(position, ReadDirection::kForward)) {
      blocks.memory().Touch(*block);
      const PackedBlock& records = *block->records;
      const std::size_t at = records.LowerBound(position);
      if (at == records.size() && block->upper.starts_with(prefix)) {
        position = block->upper;
        continue;
      }
      blocks.memory().CountReads(1);
      source_.credit.OnLookupHit(blocks.memory());
      const bool exists = at < records.size() && RecordBeginsWith(records, at, prefix);
      return {.block = &records, .begin = at, .at = at, .end = exists ? at + 1 : at};
    }
    return {};
  }

  Engine& stored_;
  mutable PackedSource source_;
};

}  // namespace

std::unique_ptr<Engine> WithPackedCache(Engine& stored, std::shared_ptr<PackedMemory> memory,
                                        std::string lower, std::string upper) {
  return std::make_unique<PackedEngine>(stored, std::move(memory), std::move(lower),
                                        std::move(upper));
}

void EvictPacked(Engine& cached, std::string_view lower, std::string_view upper) {
  dynamic_cast<PackedEngine&>(cached).Evict({.lower = lower, .upper = upper});
}

}  // namespace coterie::storage
