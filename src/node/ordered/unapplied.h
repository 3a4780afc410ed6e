#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "consensus/raft/log.h"

namespace coterie::node {

/// Entries that are committed and wait to be applied, oldest first, and their size.
class Unapplied {
 public:
  bool empty() const { return entries_.empty(); }
  std::size_t size() const { return entries_.size(); }
  std::size_t bytes() const { return bytes_; }
  const std::deque<raft::EntryPtr>& entries() const { return entries_; }

  void Add(raft::EntryPtr entry) {
    bytes_ += raft::BytesOf(*entry);
    entries_.push_back(std::move(entry));
  }
  /// The oldest. Requires: there is one.
  raft::EntryPtr Take() {
    raft::EntryPtr entry = std::move(entries_.front());
    entries_.pop_front();
    bytes_ -= raft::BytesOf(*entry);
    return entry;
  }
  /// Undoes the last Take that is not undone yet.
  void PutBack(raft::EntryPtr entry) {
    bytes_ += raft::BytesOf(*entry);
    entries_.push_front(std::move(entry));
  }
  void clear() { *this = {}; }

 private:
  std::deque<raft::EntryPtr> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::node
