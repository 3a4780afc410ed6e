#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "model/kv/dirty_order.h"
#include "model/kv/key_cache.h"
#include "model/kv/layout.h"

namespace coterie::kv {

/// The write-back cache of the Redis model: the newest version of each record whose change is not
/// in the engine yet. A hash table finds one, and a tree orders them for scans and checkpoints.
class DirtyRecords {
 public:
  using Row = DirtyRow;

  /// Its memory counts in `memory`.
  explicit DirtyRecords(std::shared_ptr<KeyCacheMemory> memory);
  ~DirtyRecords() { Clear(); }
  DirtyRecords(const DirtyRecords&) = delete;
  DirtyRecords& operator=(const DirtyRecords&) = delete;

  /// Prefetches the memory at which Find(key) begins.
  void Expect(std::string_view key) const;
  /// Null: the record is not dirty. A row is valid until it is removed.
  Row* Find(std::string_view key) const;
  /// Requires: it is not dirty. Set must follow.
  Row& Add(std::string_view key);
  void Set(Row& row, const Head& head, std::string_view value);
  void Remove(Row& row);
  void Clear();

  const DirtyOrder& order() const { return order_; }
  bool empty() const { return order_.size() == 0; }
  std::size_t bytes() const { return bytes_; }
  /// Whether this store, or all that share its memory, hold enough to begin a checkpoint.
  bool full() const;

 private:
  struct Slot {
    Row* row = nullptr;
    std::uint32_t hash = 0;
  };
  std::size_t mask() const { return slots_.size() - 1; }
  void Insert(Slot slot);
  void Charge(std::size_t before, std::size_t after);
  void Free(Row* row);

  const std::shared_ptr<KeyCacheMemory> memory_;
  std::vector<Slot> slots_;  // open addressing with linear probing; none, or a power of two
  DirtyOrder order_;
  std::size_t bytes_ = 0;
};

/// Its key follows it in the same allocation.
class DirtyRow {
 public:
  const char* key_data() const { return reinterpret_cast<const char*>(this + 1); }
  std::string_view key() const { return {key_data(), key_bytes_}; }
  const Head& head() const { return head_; }
  std::string_view value() const { return value_; }

  /// The revision of the record's newest version in the engine; 0: none, or a tombstone.
  Revision stored = 0;
  /// A client of this node has used it, so the key cache keeps its value after the checkpoint.
  bool used = false;

 private:
  friend class DirtyRecords;
  DirtyRow() = default;
  std::size_t cost() const;

  std::uint32_t hash_ = 0;
  Head head_;
  std::string value_;
  std::size_t key_bytes_ = 0;
};

}  // namespace coterie::kv
