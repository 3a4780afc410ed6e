#include "sql/types/scan/key_index.h"

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "sql/types/scan/bloom_filter.h"

namespace coterie::sql {

namespace {

constexpr std::uint64_t kLongIndexedKey = std::uint64_t{1} << 63;

/// A 1 followed by its bytes, or kLongIndexedKey.
std::uint64_t WordOfIndexedKey(std::string_view key) {
  if (key.size() >= sizeof(std::uint64_t)) return kLongIndexedKey;
  std::uint64_t word = 1;
  for (const char byte : key) word = word << 8 | static_cast<std::uint8_t>(byte);
  return word;
}

std::uint32_t HashOfIndexedKey(std::string_view key, std::uint64_t word) {
  return static_cast<std::uint32_t>(word == kLongIndexedKey
                                        ? bloom::HashOf(key)
                                        : bloom::HashOf(static_cast<std::int64_t>(word)));
}

}  // namespace

std::size_t KeyIndex::Find(std::string_view key) const {
  if (slots_.empty()) return kAbsent;
  const std::uint64_t word = WordOfIndexedKey(key);
  const std::uint32_t hash = HashOfIndexedKey(key, word);
  const std::size_t mask = slots_.size() - 1;
  for (std::size_t at = hash & mask; slots_[at].ordinal != 0; at = (at + 1) & mask) {
    const Slot& slot = slots_[at];
    if (slot.hash != hash) continue;
    if (slot.word < kLongIndexedKey) {
      if (slot.word == word) return slot.ordinal - 1;
      continue;
    }
    const char* const kept = bytes_.data() + (slot.word - kLongIndexedKey);
    if (std::string_view(kept + sizeof(std::uint32_t), LoadFixed32(kept)) == key)
      return slot.ordinal - 1;
  }
  return kAbsent;
}

std::size_t KeyIndex::Add(std::string_view key) {
  if (4 * size() >= 3 * slots_.size()) {
    std::vector<Slot> larger(std::max<std::size_t>(16, 2 * slots_.size()));
    for (const Slot slot : std::exchange(slots_, std::move(larger))) {
      if (slot.ordinal != 0) Insert(slot);
    }
  }
  Slot slot{.word = WordOfIndexedKey(key), .ordinal = static_cast<std::uint32_t>(++size_)};
  slot.hash = HashOfIndexedKey(key, slot.word);
  if (slot.word == kLongIndexedKey) {
    slot.word += bytes_.size();
    PutFixed32(bytes_, static_cast<std::uint32_t>(key.size()));
    bytes_ += key;
  }
  Insert(slot);
  return size() - 1;
}

void KeyIndex::Insert(Slot slot) {
  const std::size_t mask = slots_.size() - 1;
  std::size_t at = slot.hash & mask;
  while (slots_[at].ordinal != 0) at = (at + 1) & mask;
  slots_[at] = slot;
}

}  // namespace coterie::sql
