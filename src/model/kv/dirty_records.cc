#include "model/kv/dirty_records.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>
#include <new>
#include <utility>

#include "base/knob.h"

namespace coterie::kv {
namespace {

// These also bound how long a checkpoint takes that cannot be written in steps.
constexpr Knob kDirtyBytesMax{"kv.dirty_bytes", std::size_t{64} << 20, 1024};
constexpr std::size_t kDirtyRecordsMax = std::size_t{1} << 17;
constexpr std::size_t kDirtySlotsMin = 64;
constexpr std::size_t kDirtyIndexBytes = 64;  // two entries of a leaf and two slots

std::uint32_t HashOfDirtyKey(std::string_view key) {
  return static_cast<std::uint32_t>(XXH3_64bits(key.data(), key.size()));
}

}  // namespace

std::size_t DirtyRow::cost() const {
  return sizeof(DirtyRow) + kDirtyIndexBytes + key_bytes_ + value_.size();
}

DirtyRecords::DirtyRecords(std::shared_ptr<KeyCacheMemory> memory) : memory_(std::move(memory)) {}

bool DirtyRecords::full() const {
  // The rest of the share is for what changes while the checkpoint is written.
  return bytes_ >= kDirtyBytesMax.value() || order_.size() >= kDirtyRecordsMax ||
         (!empty() && memory_->dirty_bytes() >= memory_->dirty_bytes_max() / 4 * 3);
}

void DirtyRecords::Charge(std::size_t before, std::size_t after) {
  bytes_ = bytes_ - before + after;
  memory_->dirty_bytes_ = memory_->dirty_bytes_ - before + after;
}

void DirtyRecords::Expect(std::string_view key) const {
  if (!empty()) __builtin_prefetch(&slots_[HashOfDirtyKey(key) & mask()]);
}

DirtyRecords::Row* DirtyRecords::Find(std::string_view key) const {
  if (empty()) return nullptr;
  const std::uint32_t hash = HashOfDirtyKey(key);
  for (std::size_t at = hash & mask();; at = (at + 1) & mask()) {
    const Slot& slot = slots_[at];
    if (slot.row == nullptr || (slot.hash == hash && slot.row->key() == key)) return slot.row;
  }
}

void DirtyRecords::Insert(Slot slot) {
  std::size_t at = slot.hash & mask();
  while (slots_[at].row != nullptr) at = (at + 1) & mask();
  slots_[at] = slot;
}

DirtyRecords::Row& DirtyRecords::Add(std::string_view key) {
  if (2 * order_.size() >= slots_.size()) {
    std::vector<Slot> before(std::max(2 * slots_.size(), kDirtySlotsMin));
    before.swap(slots_);
    for (const Slot& slot : before) {
      if (slot.row != nullptr) Insert(slot);
    }
  }
  Row* const row = new (::operator new(sizeof(Row) + key.size())) Row;
  std::memcpy(reinterpret_cast<char*>(row + 1), key.data(), key.size());
  row->key_bytes_ = key.size();
  row->hash_ = HashOfDirtyKey(key);
  order_.Insert(*row);
  Insert({.row = row, .hash = row->hash_});
  Charge(0, row->cost());
  return *row;
}

void DirtyRecords::Set(Row& row, const Head& head, std::string_view value) {
  Charge(row.value_.size(), value.size());
  row.head_ = head;
  row.value_.assign(value);
  if (row.value_.capacity() > (2 * value.size()) + sizeof(Row)) row.value_.shrink_to_fit();
}

void DirtyRecords::Remove(Row& row) {
  std::size_t hole = row.hash_ & mask();
  while (slots_[hole].row != &row) hole = (hole + 1) & mask();
  // A search ends at the first gap, so later slots that belong in front of it move there.
  for (std::size_t at = (hole + 1) & mask(); slots_[at].row != nullptr; at = (at + 1) & mask()) {
    if (((at - slots_[at].hash) & mask()) < ((at - hole) & mask())) continue;
    slots_[hole] = slots_[at];
    hole = at;
  }
  slots_[hole] = {};
  order_.Erase(row);
  Free(&row);
  if (empty() && slots_.size() > kDirtySlotsMin) slots_ = std::vector<Slot>();
}

void DirtyRecords::Free(Row* row) {
  Charge(row->cost(), 0);
  row->~Row();
  ::operator delete(row);
}

void DirtyRecords::Clear() {
  order_.Clear();
  for (const Slot& slot : std::exchange(slots_, {})) {
    if (slot.row != nullptr) Free(slot.row);
  }
}

}  // namespace coterie::kv
