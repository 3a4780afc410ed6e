#include "sql/run/join_table.h"
#include "base/knob.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace coterie::sql {
namespace {

constexpr Knob kJoinBlockRows("sql.join_block_rows", 256);
constexpr std::size_t kJoinSlotsMin = 16;

std::uint32_t JoinKeyHash(std::string_view key) {
  return static_cast<std::uint32_t>(std::hash<std::string_view>()(key));
}

}  // namespace

void JoinTable::Add(std::span<Datum> values, std::optional<std::string_view> key) {
  const std::uint32_t row = size();
  if (row % static_cast<std::uint32_t>(kJoinBlockRows.value()) == 0)
    blocks_.emplace_back().reserve(
        row == 0 ? 0 : static_cast<std::uint32_t>(kJoinBlockRows.value()) * width_);
  std::ranges::move(values, std::back_inserter(blocks_.back()));
  Entry& entry = rows_.emplace_back();
  if (!key) return;
  if (2 * (used_slots_ + 1) > slots_.size()) Grow();
  const std::uint32_t hash = JoinKeyHash(*key);
  Slot& slot = slots_[SlotOf(*key, hash)];
  entry.key_bytes = static_cast<std::uint32_t>(key->size());
  if (slot.first == kNone) {
    slot = {.hash = hash, .first = row};
    ++used_slots_;
    entry.key_begin = static_cast<std::uint32_t>(keys_.size());
    entry.last = row;
    keys_ += *key;
    return;
  }
  Entry& first = rows_[slot.first];
  entry.key_begin = first.key_begin;
  rows_[std::exchange(first.last, row)].next = row;
}

void JoinTable::Clear() { *this = JoinTable(width_); }

std::uint32_t JoinTable::First(std::string_view key) const {
  return slots_.empty() ? kNone : slots_[SlotOf(key, JoinKeyHash(key))].first;
}

std::span<const Datum> JoinTable::ValuesOf(std::uint32_t row) const {
  return std::span(blocks_[row / static_cast<std::uint32_t>(kJoinBlockRows.value())])
      .subspan(row % static_cast<std::uint32_t>(kJoinBlockRows.value()) * width_, width_);
}

std::optional<std::string_view> JoinTable::KeyOf(std::uint32_t row) const {
  const Entry& entry = rows_[row];
  if (entry.key_begin == kNone) return std::nullopt;
  return std::string_view(keys_).substr(entry.key_begin, entry.key_bytes);
}

std::size_t JoinTable::SlotOf(std::string_view key, std::uint32_t hash) const {
  const std::size_t mask = slots_.size() - 1;
  std::size_t at = hash & mask;
  while (slots_[at].first != kNone && (slots_[at].hash != hash || KeyOf(slots_[at].first) != key)) {
    at = (at + 1) & mask;
  }
  return at;
}

void JoinTable::Grow() {
  std::vector<Slot> larger(std::max(2 * slots_.size(), kJoinSlotsMin));
  const std::size_t mask = larger.size() - 1;
  for (const Slot& slot : slots_) {
    if (slot.first == kNone) continue;
    std::size_t at = slot.hash & mask;
    while (larger[at].first != kNone) at = (at + 1) & mask;
    larger[at] = slot;
  }
  slots_ = std::move(larger);
}

}  // namespace coterie::sql
