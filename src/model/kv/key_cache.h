#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "model/kv/layout.h"
#include "model/kv/resident_memory.h"
#include "runtime/cache_policy.h"

namespace coterie::kv {

/// What several KeyCaches may take together, and which keys of them were not used lately.
/// Outlives them. A cache grows over the bound between calls of its Trim.
class KeyCacheMemory {
 public:
  explicit KeyCacheMemory(std::size_t bytes_max)
      : bytes_max_(bytes_max), resident_(std::make_shared<ResidentMemory>(bytes_max)) {}
  KeyCacheMemory(const KeyCacheMemory&) = delete;
  KeyCacheMemory& operator=(const KeyCacheMemory&) = delete;
  /// For the node's pool (runtime/cache_pool.h). Resize trims as KeyCache::Trim does.
  runtime::CacheUse use() const { return {.bytes = bytes_, .touched = touched_}; }
  void Resize(std::size_t bytes_max);
  std::size_t bytes() const { return bytes_; }
  /// Stores of the Redis model use this instead. It has a capacity of its own.
  const std::shared_ptr<ResidentMemory>& resident() const { return resident_; }

 private:
  friend class KeyCache;
  struct Links {
    Links* newer = this;
    Links* older = this;
  };
  void Append(Links& row) {
    row.newer = &ends_;
    row.older = ends_.older;
    ends_.older->newer = &row;
    ends_.older = &row;
  }
  static void Unlink(Links& row) {
    row.newer->older = row.older;
    row.older->newer = row.newer;
  }

  std::uint64_t touched_ = 0;
  std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  const std::shared_ptr<ResidentMemory> resident_;
  // .older is the row that came last, .newer the one that goes next, unless it was used meanwhile:
  // then it comes once more [clock, Corbato 1968]. So a use writes to one row and not to three.
  Links ends_;
};

/// The newest change of recently used keys, and the values of those that clients of this node use,
/// unless they are large: overwriting or reading such a key touches no Engine. A key that is absent
/// here may still exist, unless has_all(); a key that is here is up to date. Never iterated in hash
/// order.
class KeyCache {
 public:
  explicit KeyCache(std::shared_ptr<KeyCacheMemory> memory);
  ~KeyCache() { Clear(); }
  KeyCache(const KeyCache&) = delete;
  KeyCache& operator=(const KeyCache&) = delete;

  const std::shared_ptr<KeyCacheMemory>& memory() const { return memory_; }

  /// Values over this are left to the Engine.
  static constexpr std::size_t kValueBytesMax = 1024;

  class Row;
  /// `key` is looked for soon: the memory that a search begins with is fetched meanwhile.
  void Expect(std::string_view key) const;
  /// nullptr: not known. Valid until the next change of any cache of the same memory.
  const Row* Find(std::string_view key);
  /// `key` was read, or changed, by a client of this node.
  void Set(std::string_view key, const Head& head, std::string_view value);
  /// `key` was changed by others: its value is kept if the one before it was.
  void Follow(std::string_view key, const Head& head, std::string_view value);
  /// Drops keys that were not used lately, whosesoever, down to the bound. Not within an Apply:
  /// what it changed must stay until its batch is in the Engine.
  void Trim() { Trim(*memory_); }
  static void Trim(KeyCacheMemory& memory);
  /// Forgets all; `none_exist`: the store is empty.
  void Clear(bool none_exist = false);
  /// What is not here does not exist: a new key is one without asking the Engine.
  bool has_all() const { return has_all_; }

 private:
  /// A row and its hash, so that nothing is read of other keys' rows.
  struct Slot {
    Row* row = nullptr;
    std::uint32_t hash = 0;
  };
  /// Open addressing with linear probing [Knuth 6.4].
  struct Table {
    std::vector<Slot> slots;  // none, or a power of two of them
    std::size_t rows = 0;
    std::size_t mask() const { return slots.size() - 1; }
    void Insert(Slot slot);
    void Rehash(std::size_t size);
  };

  Table& TableOf(std::uint32_t hash) { return tables_[hash >> 26]; }
  Row* RowOf(std::string_view key, std::uint32_t hash);
  void Put(Row* row, std::uint32_t hash, std::string_view key, const Head& head,
           std::string_view value, bool with_value);
  Row* Add(std::uint32_t hash, std::string_view key, std::size_t value_room);
  void Remove(Row* row);
  void Free(Row* row);

  const std::shared_ptr<KeyCacheMemory> memory_;
  std::array<Table, 64> tables_;  // each grows by itself, so that no key waits for all
  bool has_all_ = false;
};

/// One key in one piece of memory: this, the key, the value.
class KeyCache::Row : KeyCacheMemory::Links {
 public:
  Head head;
  std::string_view key() const { return {bytes(), key_bytes_}; }
  bool has_value() const { return has_value_; }
  std::string_view value() const { return {bytes() + key_bytes_, value_bytes_}; }

 private:
  friend class KeyCache;
  Row() = default;
  char* bytes() { return reinterpret_cast<char*>(this + 1); }
  const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }
  /// A table has two or three slots for each row, and the allocator rounds sizes up.
  std::size_t cost() const { return sizeof(Row) + (3 * sizeof(Slot)) + key_bytes_ + value_room_; }

  KeyCache* owner_ = nullptr;
  std::uint32_t hash_ = 0;
  std::uint32_t key_bytes_ = 0;
  std::uint16_t value_bytes_ = 0;
  std::uint16_t value_room_ = 0;
  bool has_value_ = false;
  bool used_ = false;  // since it came
};

}  // namespace coterie::kv
