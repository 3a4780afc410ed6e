#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "consensus/raft/messages.h"

namespace coterie::node {

/// Entries that are committed and wait to be applied, oldest first, and the memory that they take.
class Unapplied {
 public:
  bool empty() const { return entries_.empty(); }
  std::size_t size() const { return entries_.size(); }
  std::size_t bytes() const { return bytes_; }
  const std::deque<raft::EntryPtr>& entries() const { return entries_; }

  void Add(raft::EntryPtr entry) {
    bytes_ += BytesOf(*entry);
    entries_.push_back(std::move(entry));
  }
  /// The oldest. Requires: there is one.
  raft::EntryPtr Take() {
    raft::EntryPtr entry = std::move(entries_.front());
    entries_.pop_front();
    bytes_ -= BytesOf(*entry);
    return entry;
  }
  /// Undoes the last Take that is not undone yet.
  void PutBack(raft::EntryPtr entry) {
    bytes_ += BytesOf(*entry);
    entries_.push_front(std::move(entry));
  }
  void clear() { *this = {}; }

 private:
  static std::size_t BytesOf(const raft::Entry& entry) {
    return sizeof(entry) + entry.payload.size();
  }

  std::deque<raft::EntryPtr> entries_;
  std::size_t bytes_ = 0;
};

}  // namespace coterie::node
