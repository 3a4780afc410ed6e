#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "placement/shard.h"
#include "placement/shared_list.h"
#include "placement/shared_map.h"

namespace coterie::placement {

/// The shards of a keyspace in their order, with an index by ID. Copies share the shards that
/// neither has changed, so a new version of the cluster map costs little however large it is.
/// Iterators are constant, and any change invalidates them. A shard's ID must not change while it
/// is in the list.
class ShardList {
  using Entries = SharedList<std::shared_ptr<Shard>>;

 public:
  class Iterator {
   public:
    using iterator_category = std::random_access_iterator_tag;
    using value_type = Shard;
    using difference_type = std::ptrdiff_t;
    using pointer = const Shard*;
    using reference = const Shard&;

    Iterator() = default;
    explicit Iterator(Entries::Iterator entry) : entry_(entry) {}
    const Shard& operator*() const { return **entry_; }
    const Shard* operator->() const { return entry_->get(); }
    const Shard& operator[](difference_type n) const { return *entry_[n]; }
    Iterator& operator++() { return *this = Iterator(++entry_); }
    Iterator& operator--() { return *this -= 1; }
    Iterator operator++(int) { return Iterator(entry_++); }
    Iterator operator--(int) { return Iterator(entry_--); }
    Iterator& operator+=(difference_type n) { return *this = Iterator(entry_ + n); }
    Iterator& operator-=(difference_type n) { return *this += -n; }
    friend Iterator operator+(Iterator it, difference_type n) { return it += n; }
    friend Iterator operator+(difference_type n, Iterator it) { return it += n; }
    friend Iterator operator-(Iterator it, difference_type n) { return it -= n; }
    friend difference_type operator-(Iterator a, Iterator b) { return a.entry_ - b.entry_; }
    friend bool operator==(const Iterator&, const Iterator&) = default;
    friend auto operator<=>(const Iterator&, const Iterator&) = default;
    std::size_t position() const { return entry_.position(); }

   private:
    Entries::Iterator entry_;
  };
  using value_type = Shard;
  using iterator = Iterator;
  using const_iterator = Iterator;

  ShardList() = default;
  ShardList(std::initializer_list<Shard> shards);
  explicit ShardList(std::vector<Shard> shards);

  std::size_t size() const { return entries_.size(); }
  bool empty() const { return size() == 0; }
  Iterator begin() const { return Iterator(entries_.begin()); }
  Iterator end() const { return Iterator(entries_.end()); }
  const Shard& operator[](std::size_t position) const { return *entries_[position]; }
  const Shard& at(std::size_t position) const { return (*this)[position]; }
  const Shard& front() const { return (*this)[0]; }
  const Shard& back() const { return (*this)[size() - 1]; }

  /// Null: there is none.
  const Shard* Find(ShardId id) const;
  /// end(): there is none.
  Iterator Locate(ShardId id) const;
  /// The first shard that begins after `key`. Requires: the shards are in the order of `begin`.
  Iterator UpperBound(std::string_view key) const;

  // These give the list its own copy of the shard. The reference is valid until the list is copied
  // or the shard is erased. Earlier constant references may still show the previous value.
  Shard& operator[](std::size_t position);
  Shard& front() { return (*this)[0]; }
  Shard& back() { return (*this)[size() - 1]; }
  /// Null: there is none.
  Shard* Edit(ShardId id);

  void insert(Iterator next, Shard shard);
  void push_back(Shard shard) { insert(end(), std::move(shard)); }
  void erase(Iterator shard);
  void clear() { *this = ShardList(); }

  /// Calls `visit` for each shard that differs, in the order of IDs. An argument is null if that
  /// list lacks the shard. What both lists share is not read.
  using Visit = std::function<void(const Shard* before, const Shard* after)>;
  static void ForEachChange(const ShardList& before, const ShardList& after, const Visit& visit);

  friend bool operator==(const ShardList& a, const ShardList& b);

 private:
  using Index = SharedMap<ShardId, std::shared_ptr<Shard>>;

  Entries entries_;
  Index by_id_;
};

}  // namespace coterie::placement
