#include "placement/shard_list.h"

#include <algorithm>
#include <cstdint>

namespace coterie::placement {

ShardList::ShardList(std::initializer_list<Shard> shards) {
  for (const Shard& shard : shards) push_back(shard);
}

ShardList::ShardList(std::vector<Shard> shards) {
  for (Shard& shard : shards) push_back(std::move(shard));
}

const Shard* ShardList::Find(ShardId id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second.get();
}

ShardList::Iterator ShardList::Locate(ShardId id) const {
  const Shard* const shard = Find(id);
  if (shard == nullptr) return end();
  // Shards that never split are numbered in their order.
  const std::uint64_t offset = id - front().id;
  if (offset < size() && &(*this)[offset] == shard) {
    return begin() + static_cast<std::ptrdiff_t>(offset);
  }
  const Iterator next = UpperBound(shard->begin);
  if (next != begin() && &*std::prev(next) == shard) return std::prev(next);
  return std::ranges::find(*this, id, &Shard::id);
}

ShardList::Iterator ShardList::UpperBound(std::string_view key) const {
  return Iterator(entries_.PartitionPoint(
      [key](const std::shared_ptr<Shard>& shard) { return shard->begin <= key; }));
}

Shard& ShardList::operator[](std::size_t position) {
  std::shared_ptr<Shard>& entry = entries_.Edit(position);
  std::shared_ptr<Shard>& indexed = by_id_[entry->id];
  if (indexed != entry || !IsUnshared(entry, /*owners=*/2)) {
    entry = std::make_shared<Shard>(*entry);
    indexed = entry;
  }
  return *entry;
}

Shard* ShardList::Edit(ShardId id) {
  const Iterator found = Locate(id);
  return found == end() ? nullptr : &(*this)[found.position()];
}

void ShardList::insert(Iterator next, Shard shard) {
  auto entry = std::make_shared<Shard>(std::move(shard));
  by_id_[entry->id] = entry;
  entries_.Insert(next.position(), std::move(entry));
}

void ShardList::erase(Iterator shard) {
  const ShardId id = shard->id;
  entries_.Erase(shard.position());
  by_id_.erase(id);
}

void ShardList::ForEachChange(const ShardList& before, const ShardList& after, const Visit& visit) {
  const auto compare = [&](ShardId, const std::shared_ptr<Shard>* a,
                           const std::shared_ptr<Shard>* b) {
    if (a != nullptr && b != nullptr && **a == **b) return;
    visit(a == nullptr ? nullptr : a->get(), b == nullptr ? nullptr : b->get());
  };
  Index::ForEachChange(before.by_id_, after.by_id_, compare);
}

bool operator==(const ShardList& a, const ShardList& b) {
  return a.entries_.SharesAllWith(b.entries_) ||
         std::ranges::equal(a, b,
                            [](const Shard& x, const Shard& y) { return &x == &y || x == y; });
}

}  // namespace coterie::placement
