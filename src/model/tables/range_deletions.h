#pragma once

#include <cstddef>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "model/tables/cell.h"

namespace coterie::tables {

/// The range deletions of one partition, cut into fragments that do not overlap.
class RangeDeletions {
 public:
  /// In any order. It is fastest in the order of timestamps.
  void Add(const Slice& slice, Timestamp timestamp);
  /// The newest deletion that covers a row.
  Timestamp Covering(std::string_view clustering) const;
  std::size_t bytes() const { return bytes_; }

 private:
  using Fragments = std::map<std::string, Timestamp, std::less<>>;
  Fragments::iterator SplitAt(const std::string& bound);

  Fragments from_;  // each holds up to the next key
  std::size_t bytes_ = 0;
};

/// The range deletions of the partitions that have many. The engine sorts them by their end, so it
/// cannot find the few that cover a row. A partition is named by the prefix of its engine keys.
class RangeDeletionCache {
 public:
  /// A partition with fewer is read from the engine.
  static std::size_t RecordsMin();
  /// Of one partition.
  static std::size_t BytesMax();

  bool Contains(std::string_view partition) const { return entries_.contains(partition); }
  /// Null: it is not cached, or is too large. Valid until the next change.
  const RangeDeletions* Find(std::string_view partition);
  /// `all` nullopt: remembers that they are too large, so that no read loads them again.
  void Put(const std::string& partition, std::optional<RangeDeletions> all);
  /// Adds a deletion to a partition that is cached.
  void Add(std::string_view partition, const Slice& slice, Timestamp timestamp);
  /// Forgets the partitions whose names begin with `prefix`.
  void Forget(std::string_view prefix);

 private:
  struct Entry {
    std::string partition;
    std::optional<RangeDeletions> all;
    std::size_t bytes() const;
  };
  void Evict();

  std::list<Entry> recently_used_;  // the most recent first
  std::map<std::string_view, std::list<Entry>::iterator> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::tables
