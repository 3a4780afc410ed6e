#include "sql/types/scan/key_index.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

namespace coterie::sql {

namespace {

std::uint32_t HashOfIndexedKey(std::string_view key) {
  return static_cast<std::uint32_t>(XXH3_64bits(key.data(), key.size()));
}

}  // namespace

std::size_t KeyIndex::Find(std::string_view key) const {
  if (slots_.empty()) return kAbsent;
  const std::uint32_t hash = HashOfIndexedKey(key);
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t at = hash & mask; slots_[at].ordinal != 0; at = (at + 1) & mask) {
    if (slots_[at].hash != hash) continue;
    const std::size_t number = slots_[at].ordinal - 1;
    const std::size_t begin = number == 0 ? 0 : ends_[number - 1];
    if (std::string_view(bytes_.data() + begin, ends_[number] - begin) == key) return number;
  }
  return kAbsent;
}

std::size_t KeyIndex::Add(std::string_view key) {
  if (2 * size() >= slots_.size()) {
    std::vector<Slot> larger(std::max<std::size_t>(16, 2 * slots_.size()));
    for (const Slot slot : std::exchange(slots_, std::move(larger))) {
      if (slot.ordinal != 0) Insert(slot);
    }
  }
  bytes_ += key;
  ends_.push_back(bytes_.size());
  Insert({.hash = HashOfIndexedKey(key), .ordinal = static_cast<std::uint32_t>(size())});
  return size() - 1;
}

void KeyIndex::Insert(Slot slot) {
  const std::size_t mask = slots_.size() - 1;
  std::size_t at = slot.hash & mask;
  while (slots_[at].ordinal != 0) at = (at + 1) & mask;
  slots_[at] = slot;
}

}  // namespace coterie::sql
