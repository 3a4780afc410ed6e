#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <utility>

namespace coterie::redis {

/// The positions of scans by their cursors, which must grow. Cursors that a client has used are
/// kept apart, for retries, so the steps of one scan never evict the position of another.
template <class Position>
class CursorTable {
 public:
  /// Keeps the newest `capacity` unused cursors, and as many used ones.
  explicit CursorTable(std::size_t capacity) : capacity_(capacity) {}

  void Add(std::uint64_t cursor, Position position) {
    if (unused_.size() == capacity_) unused_.erase(unused_.begin());
    unused_.emplace(cursor, std::move(position));
  }

  /// Null if the cursor is unknown. Valid until the next call.
  const Position* Use(std::uint64_t cursor) {
    if (auto entry = unused_.extract(cursor)) {
      if (used_.size() == capacity_) {
        used_.erase(use_order_.front());
        use_order_.pop_front();
      }
      used_.insert(std::move(entry));
      use_order_.push_back(cursor);
    }
    const auto found = used_.find(cursor);
    return found == used_.end() ? nullptr : &found->second;
  }

 private:
  std::size_t capacity_;
  std::map<std::uint64_t, Position> unused_;
  std::map<std::uint64_t, Position> used_;
  std::deque<std::uint64_t> use_order_;
};

}  // namespace coterie::redis
