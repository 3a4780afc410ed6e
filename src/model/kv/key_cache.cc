#include "model/kv/key_cache.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#include "base/assert.h"

namespace coterie::kv {

namespace {
std::uint32_t HashOf(std::string_view key) {
  return static_cast<std::uint32_t>(XXH3_64bits(key.data(), key.size()));
}
}  // namespace

void KeyCacheMemory::Resize(std::size_t bytes_max) {
  bytes_max_ = bytes_max;
  KeyCache::Trim(*this);
}

KeyCache::KeyCache(std::shared_ptr<KeyCacheMemory> memory) : memory_(std::move(memory)) {}

void KeyCache::Table::Insert(Slot slot) {
  std::size_t at = slot.hash & mask();
  while (slots[at].row != nullptr) at = (at + 1) & mask();
  slots[at] = slot;
}

void KeyCache::Table::Rehash(std::size_t size) {
  constexpr std::size_t kFirst = 8;
  std::vector<Slot> before(std::max(size, kFirst));
  before.swap(slots);
  for (const Slot& slot : before) {
    if (slot.row != nullptr) Insert(slot);
  }
}

KeyCache::Row* KeyCache::RowOf(std::string_view key, std::uint32_t hash) {
  const Table& table = TableOf(hash);
  if (table.rows == 0) return nullptr;
  for (std::size_t at = hash & table.mask();; at = (at + 1) & table.mask()) {
    const Slot& slot = table.slots[at];
    if (slot.row == nullptr || (slot.hash == hash && slot.row->key() == key)) return slot.row;
  }
}

void KeyCache::Expect(std::string_view key) const {
  const std::uint32_t hash = HashOf(key);
  const Table& table = tables_[hash >> 26];
  if (table.rows > 0) __builtin_prefetch(&table.slots[hash & table.mask()]);
}

const KeyCache::Row* KeyCache::Find(std::string_view key) {
  Row* const found = RowOf(key, HashOf(key));
  if (found == nullptr) return nullptr;
  found->used_ = true;
  memory_->touched_ += found->cost();
  return found;
}

void KeyCache::Set(std::string_view key, const Head& head, std::string_view value) {
  const std::uint32_t hash = HashOf(key);
  Put(RowOf(key, hash), hash, key, head, value, value.size() <= kValueBytesMax);
}

void KeyCache::Follow(std::string_view key, const Head& head, std::string_view value) {
  const std::uint32_t hash = HashOf(key);
  Row* const row = RowOf(key, hash);
  // A Redis SET looks up only the head. Its key is likely to be read, so spare memory keeps it too.
  const bool spare = 2 * memory_->bytes_ < memory_->bytes_max_;
  const bool read = row != nullptr && (row->has_value_ || (row->used_ && spare));
  Put(row, hash, key, head, value, read && value.size() <= kValueBytesMax);
}

void KeyCache::Put(Row* row, std::uint32_t hash, std::string_view key, const Head& head,
                   std::string_view value, bool with_value) {
  if (!with_value) value = {};
  const bool known = row != nullptr;
  if (known && row->value_room_ < value.size()) {
    Remove(row);
    row = nullptr;
  }
  if (row == nullptr) row = Add(hash, key, value.size());
  memory_->touched_ += row->cost();
  row->head = head;
  row->used_ = known;
  row->has_value_ = with_value;
  row->value_bytes_ = static_cast<std::uint16_t>(value.size());
  if (!value.empty()) std::memcpy(row->bytes() + key.size(), value.data(), value.size());
}

KeyCache::Row* KeyCache::Add(std::uint32_t hash, std::string_view key, std::size_t value_room) {
  void* const memory = ::operator new(sizeof(Row) + key.size() + value_room);
  Row* const row = new (memory) Row;
  row->owner_ = this;
  row->hash_ = hash;
  row->key_bytes_ = static_cast<std::uint32_t>(key.size());
  row->value_room_ = static_cast<std::uint16_t>(value_room);
  std::memcpy(row->bytes(), key.data(), key.size());
  memory_->bytes_ += row->cost();
  memory_->Append(*row);
  Table& table = TableOf(hash);
  if (8 * ++table.rows > 5 * table.slots.size()) table.Rehash(2 * table.slots.size());
  table.Insert({row, hash});
  return row;
}

void KeyCache::Remove(Row* row) {
  Table& table = TableOf(row->hash_);
  const std::size_t mask = table.mask();
  std::size_t hole = row->hash_ & mask;
  while (table.slots[hole].row != row) hole = (hole + 1) & mask;
  // What stands behind it, and belongs in front, moves there: a search ends at the first gap.
  for (std::size_t at = (hole + 1) & mask; table.slots[at].row != nullptr; at = (at + 1) & mask) {
    const std::size_t from_home = (at - table.slots[at].hash) & mask;
    if (from_home < ((at - hole) & mask)) continue;
    table.slots[hole] = table.slots[at];
    hole = at;
  }
  table.slots[hole] = {};
  --table.rows;
  if (8 * (table.rows + 1) < table.slots.size()) table.Rehash(table.slots.size() / 2);
  Free(row);
}

void KeyCache::Free(Row* row) {
  KeyCacheMemory::Unlink(*row);
  memory_->bytes_ -= row->cost();
  row->~Row();
  ::operator delete(row);
}

void KeyCache::Trim(KeyCacheMemory& memory) {
  constexpr int kSparedMax = 64;  // of those that were used, in one go
  const auto& ends = memory.ends_;
  int spared = 0;
  while (memory.bytes_ > memory.bytes_max_) {
    COT_ASSERT(ends.newer != &ends);
    Row& next = static_cast<Row&>(*ends.newer);
    if (next.used_ && spared++ < kSparedMax) {
      next.used_ = false;
      KeyCacheMemory::Unlink(next);
      memory.Append(next);
      continue;
    }
    next.owner_->has_all_ = false;
    next.owner_->Remove(&next);
  }
}

void KeyCache::Clear(bool none_exist) {
  has_all_ = none_exist;
  for (Table& table : tables_) {
    for (const Slot& slot : std::exchange(table.slots, {})) {
      if (slot.row != nullptr) Free(slot.row);
    }
    table.rows = 0;
  }
}

}  // namespace coterie::kv
