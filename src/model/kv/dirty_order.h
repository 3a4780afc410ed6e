#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace coterie::kv {

class DirtyRow;

/// Dirty records in the order of their keys: a tree of leaves, each a sorted array. A leaf keeps
/// eight bytes of each key beside the pointer, so that an insertion reads hardly any other row.
class DirtyOrder {
  struct Entry {
    std::uint64_t abbreviated = 0;  ///< the bytes that follow the leaf's prefix
    DirtyRow* row = nullptr;
  };
  struct Leaf {
    std::string prefix;  ///< all its keys begin with this
    std::vector<Entry> entries;
  };
  /// By the least key that a leaf may hold. The first one is for "", and only it may be empty.
  using Leaves = std::map<std::string, Leaf, std::less<>>;

 public:
  /// A position at a row, or at the end. Any change of the order invalidates it.
  class Place {
   public:
    /// Null at the end.
    DirtyRow* row() const { return row_; }

   private:
    friend class DirtyOrder;
    Leaves::const_iterator leaf_;
    std::size_t index_ = 0;
    DirtyRow* row_ = nullptr;
  };

  DirtyOrder() { Clear(); }

  /// Requires: no row has its key.
  void Insert(DirtyRow& row);
  /// Requires: it was inserted.
  void Erase(const DirtyRow& row);
  void Clear();

  /// The first row whose key is not less than `key`.
  Place LowerBound(std::string_view key) const;
  /// Requires: `place` is at a row.
  Place Next(const Place& place) const { return PlaceFrom(place.leaf_, place.index_ + 1); }
  /// The row before the end is the last one, and the end comes before the first.
  Place Previous(const Place& place) const;
  std::size_t size() const { return size_; }

 private:
  /// The number of the leaf's rows that are less than `key`.
  static std::size_t RankIn(const Leaf& leaf, std::string_view key);
  static void SetPrefix(Leaf& leaf, std::string_view least, std::string_view greatest);
  void Split(Leaves::iterator full);
  Place PlaceFrom(Leaves::const_iterator leaf, std::size_t index) const;

  Leaves leaves_;
  std::size_t size_ = 0;
};

}  // namespace coterie::kv
