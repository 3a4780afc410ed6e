#include "storage/rocks_block_cache.h"

#include <rocksdb/cache.h>

#include <atomic>
#include <cstdint>
#include <functional>

#include "storage/uncached_scan.h"

namespace coterie::storage {

/// An LRU cache that counts the bytes that are used. RocksDB's own statistics would count much
/// else too, at a cost to every read.
class BlockCache::Counting final : public rocksdb::Cache {
 public:
  explicit Counting(std::size_t capacity)
      : lru_(rocksdb::NewLRUCache(capacity, /*num_shard_bits=*/2)) {}
  std::uint64_t touched() const { return touched_.load(std::memory_order_relaxed); }

  using Cache::Insert;
  using Cache::Lookup;
  using Cache::Release;

  rocksdb::Status Insert(const rocksdb::Slice& key, void* value, std::size_t charge,
                         DeleterFn deleter, Handle** handle, Priority priority) override {
    // An entry without a value only reserves memory, for a memtable or a compaction.
    if (value != nullptr) touched_.fetch_add(charge, std::memory_order_relaxed);
    return lru_->Insert(key, value, charge, deleter, handle, priority);
  }
  Handle* Lookup(const rocksdb::Slice& key, rocksdb::Statistics* statistics) override {
    Handle* const found = lru_->Lookup(key, statistics);
    // Filling another cache must not make this one look busy, or it would keep the other's memory.
    if (found != nullptr && !UncachedScan::Active()) {
      touched_.fetch_add(lru_->GetUsage(found), std::memory_order_relaxed);
    }
    return found;
  }

  const char* Name() const override { return "coterie.BlockCache"; }
  bool Ref(Handle* handle) override { return lru_->Ref(handle); }
  bool Release(Handle* handle, bool erase) override { return lru_->Release(handle, erase); }
  void* Value(Handle* handle) override { return lru_->Value(handle); }
  void Erase(const rocksdb::Slice& key) override { lru_->Erase(key); }
  std::uint64_t NewId() override { return lru_->NewId(); }
  void SetCapacity(std::size_t capacity) override { lru_->SetCapacity(capacity); }
  void SetStrictCapacityLimit(bool strict) override { lru_->SetStrictCapacityLimit(strict); }
  bool HasStrictCapacityLimit() const override { return lru_->HasStrictCapacityLimit(); }
  std::size_t GetCapacity() const override { return lru_->GetCapacity(); }
  std::size_t GetUsage() const override { return lru_->GetUsage(); }
  std::size_t GetUsage(Handle* handle) const override { return lru_->GetUsage(handle); }
  std::size_t GetPinnedUsage() const override { return lru_->GetPinnedUsage(); }
  std::size_t GetCharge(Handle* handle) const override { return lru_->GetCharge(handle); }
  DeleterFn GetDeleter(Handle* handle) const override { return lru_->GetDeleter(handle); }
  void ApplyToAllEntries(
      const std::function<void(const rocksdb::Slice&, void*, std::size_t, DeleterFn)>& visit,
      const ApplyToAllEntriesOptions& options) override {
    lru_->ApplyToAllEntries(visit, options);
  }
  void EraseUnRefEntries() override { lru_->EraseUnRefEntries(); }

 private:
  const std::shared_ptr<rocksdb::Cache> lru_;
  alignas(64) std::atomic<std::uint64_t> touched_ = 0;  // apart from what all threads only read
};

BlockCache::BlockCache(std::size_t capacity) : cache_(std::make_shared<Counting>(capacity)) {}

runtime::CacheUse BlockCache::use() const {
  const std::size_t pinned = cache_->GetPinnedUsage();
  // Memtables fall unevenly on the cache's shards, and each shard needs room for blocks.
  return {.bytes = cache_->GetUsage(),
          .pinned = pinned,
          .touched = cache_->touched(),
          .wanted = pinned + (pinned / 2)};
}

void BlockCache::Resize(std::size_t capacity) { cache_->SetCapacity(capacity); }

std::shared_ptr<rocksdb::Cache> BlockCache::rocks() const { return cache_; }

}  // namespace coterie::storage
