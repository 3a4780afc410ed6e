#include "model/kv/dirty_order.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "base/knob.h"
#include "model/kv/dirty_records.h"

namespace coterie::kv {
namespace {

constexpr Knob kDirtyLeafRowsMax{"kv.dirty_leaf_rows", 128, 2};

/// Compares as the eight bytes from `offset` on do. Missing bytes count as zero.
std::uint64_t AbbreviateDirtyKey(std::string_view key, std::size_t offset) {
  std::uint64_t word = 0;
  for (std::size_t at = offset; at < offset + sizeof word; ++at) {
    word = (word << 8U) | (at < key.size() ? static_cast<std::uint8_t>(key[at]) : 0U);
  }
  return word;
}

}  // namespace

void DirtyOrder::Clear() {
  leaves_.clear();
  leaves_.try_emplace(std::string());
  size_ = 0;
}

std::size_t DirtyOrder::RankIn(const Leaf& leaf, std::string_view key) {
  if (!key.starts_with(leaf.prefix)) return key < leaf.prefix ? 0 : leaf.entries.size();
  const std::uint64_t word = AbbreviateDirtyKey(key, leaf.prefix.size());
  const auto at = std::ranges::partition_point(leaf.entries, [&](const Entry& entry) {
    return entry.abbreviated != word ? entry.abbreviated < word : entry.row->key() < key;
  });
  return static_cast<std::size_t>(at - leaf.entries.begin());
}

void DirtyOrder::SetPrefix(Leaf& leaf, std::string_view least, std::string_view greatest) {
  // The bound keeps a leaf small, whatever the length of its keys.
  constexpr std::size_t kPrefixBytesMax = 128;
  least = least.substr(0, kPrefixBytesMax);
  const auto differs = std::ranges::mismatch(least, greatest).in1;
  std::string prefix(least.begin(), differs);
  if (prefix == leaf.prefix) return;
  leaf.prefix = std::move(prefix);
  for (const Entry& entry : leaf.entries) __builtin_prefetch(entry.row->key_data());
  for (Entry& entry : leaf.entries) {
    entry.abbreviated = AbbreviateDirtyKey(entry.row->key(), leaf.prefix.size());
  }
}

void DirtyOrder::Insert(DirtyRow& row) {
  const std::string_view key = row.key();
  const auto found = std::prev(leaves_.upper_bound(key));
  Leaf& leaf = found->second;
  if (leaf.entries.empty()) {
    SetPrefix(leaf, key, key);
  } else if (!key.starts_with(leaf.prefix)) {
    SetPrefix(leaf, leaf.prefix, key);
  }
  const auto at = leaf.entries.begin() + static_cast<std::ptrdiff_t>(RankIn(leaf, key));
  leaf.entries.insert(at,
                      {.abbreviated = AbbreviateDirtyKey(key, leaf.prefix.size()), .row = &row});
  ++size_;
  if (leaf.entries.size() >= kDirtyLeafRowsMax.value()) Split(found);
}

void DirtyOrder::Split(Leaves::iterator full) {
  Leaf& left = full->second;
  const auto middle = left.entries.begin() + (std::ssize(left.entries) / 2);
  Leaf right{.prefix = left.prefix, .entries = {middle, left.entries.end()}};
  left.entries.erase(middle, left.entries.end());
  for (Leaf* const half : {&left, &right}) {
    SetPrefix(*half, half->entries.front().row->key(), half->entries.back().row->key());
  }
  const std::string_view last = left.entries.back().row->key();
  const std::string_view first = right.entries.front().row->key();
  const auto differs = std::ranges::mismatch(last, first).in2;
  leaves_.emplace_hint(std::next(full), std::string(first.begin(), std::next(differs)),
                       std::move(right));
}

void DirtyOrder::Erase(const DirtyRow& row) {
  const auto found = std::prev(leaves_.upper_bound(row.key()));
  std::vector<Entry>& entries = found->second.entries;
  const auto at = std::ranges::find(entries, &row, &Entry::row);
  COT_ASSERT(at != entries.end());
  entries.erase(at);
  --size_;
  if (entries.empty() && found != leaves_.begin()) {
    leaves_.erase(found);
  } else if (8 * entries.size() < entries.capacity()) {
    // The memory of a row is accounted at a fixed rate, so sparse leaves must not keep theirs.
    entries.shrink_to_fit();
  }
}

DirtyOrder::Place DirtyOrder::PlaceFrom(Leaves::const_iterator leaf, std::size_t index) const {
  const bool passed = index == leaf->second.entries.size();
  Place place;
  place.leaf_ = passed ? std::next(leaf) : leaf;
  place.index_ = passed ? 0 : index;
  if (place.leaf_ != leaves_.end()) place.row_ = place.leaf_->second.entries[place.index_].row;
  return place;
}

DirtyOrder::Place DirtyOrder::LowerBound(std::string_view key) const {
  const auto leaf = std::prev(leaves_.upper_bound(key));
  return PlaceFrom(leaf, RankIn(leaf->second, key));
}

DirtyOrder::Place DirtyOrder::Previous(const Place& place) const {
  if (place.row_ != nullptr && place.index_ > 0) return PlaceFrom(place.leaf_, place.index_ - 1);
  const auto after = place.row_ == nullptr ? leaves_.end() : place.leaf_;
  if (after == leaves_.begin()) return {};
  const auto leaf = std::prev(after);
  const std::size_t rows = leaf->second.entries.size();
  return rows == 0 ? Place() : PlaceFrom(leaf, rows - 1);
}

}  // namespace coterie::kv
