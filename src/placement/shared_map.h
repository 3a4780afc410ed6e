#pragma once

#include <cstddef>
#include <initializer_list>
#include <utility>

#include "base/assert.h"
#include "placement/shared_list.h"

namespace coterie::placement {

/// An ordered map with the copying costs of SharedList. Its iterators are constant: values change
/// through `operator[]`, `at` and `Edit`.
template <class Key, class Value, std::size_t kChunkMax = 128>
class SharedMap {
 public:
  using value_type = std::pair<Key, Value>;
  using const_iterator = SharedList<value_type, kChunkMax>::Iterator;
  using iterator = const_iterator;

  SharedMap() = default;
  SharedMap(std::initializer_list<value_type> entries) {
    for (const auto& [key, value] : entries) emplace(key, value);
  }

  std::size_t size() const { return entries_.size(); }
  bool empty() const { return size() == 0; }
  iterator begin() const { return entries_.begin(); }
  iterator end() const { return entries_.end(); }
  iterator lower_bound(const Key& key) const {
    return entries_.PartitionPoint([&](const value_type& entry) { return entry.first < key; });
  }
  iterator upper_bound(const Key& key) const {
    return entries_.PartitionPoint([&](const value_type& entry) { return !(key < entry.first); });
  }
  iterator find(const Key& key) const {
    const iterator found = lower_bound(key);
    return found != end() && found->first == key ? found : end();
  }
  bool contains(const Key& key) const { return find(key) != end(); }
  const Value& at(const Key& key) const {
    const iterator found = find(key);
    COT_ASSERT(found != end());
    return found->second;
  }

  /// Null: there is no such key. The pointer is valid as the result of SharedList::Edit is.
  Value* Edit(const Key& key) {
    const iterator found = find(key);
    return found == end() ? nullptr : &entries_.Edit(found.position()).second;
  }
  Value& at(const Key& key) {
    Value* const value = Edit(key);
    COT_ASSERT(value != nullptr);
    return *value;
  }
  Value& operator[](const Key& key) {
    return entries_.Edit(emplace(key, Value()).first.position()).second;
  }
  std::pair<iterator, bool> emplace(Key key, Value value) {
    const iterator next = lower_bound(key);
    if (next != end() && next->first == key) return {next, false};
    entries_.Insert(next.position(), {std::move(key), std::move(value)});
    return {begin() + static_cast<std::ptrdiff_t>(next.position()), true};
  }
  void erase(iterator entry) { entries_.Erase(entry.position()); }
  std::size_t erase(const Key& key) {
    const iterator found = find(key);
    if (found == end()) return 0;
    erase(found);
    return 1;
  }
  void clear() { entries_ = {}; }

  /// Calls `visit(key, value in before, value in after)` for each key whose values differ, in
  /// order. A value is null if that map lacks the key. Chunks that both share are not read.
  template <class Visit>
  static void ForEachChange(const SharedMap& before, const SharedMap& after, Visit visit) {
    if (before.entries_.SharesAllWith(after.entries_)) return;
    constexpr const Value* kAbsent = nullptr;
    iterator a = before.begin();
    iterator b = after.begin();
    while (a != before.end() || b != after.end()) {
      const value_type* const old_entry = a == before.end() ? nullptr : &*a;
      const value_type* const new_entry = b == after.end() ? nullptr : &*b;
      if (old_entry == new_entry) {
        a.SkipChunk();
        b.SkipChunk();
      } else if (new_entry == nullptr || (old_entry != nullptr && a->first < b->first)) {
        visit(a->first, &a->second, kAbsent);
        ++a;
      } else if (old_entry == nullptr || b->first < a->first) {
        visit(b->first, kAbsent, &b->second);
        ++b;
      } else {
        if (!(a->second == b->second)) visit(a->first, &a->second, &b->second);
        ++a;
        ++b;
      }
    }
  }

  friend bool operator==(const SharedMap& a, const SharedMap& b) {
    bool equal = a.size() == b.size();
    if (equal) ForEachChange(a, b, [&](const Key&, const Value*, const Value*) { equal = false; });
    return equal;
  }

 private:
  SharedList<value_type, kChunkMax> entries_;
};

}  // namespace coterie::placement
