#pragma once

#include <cstdint>
#include <deque>
#include <unordered_map>

#include "coterie/txn.pb.h"

namespace coterie::ranges {

/// The commit times that coordinators have lately announced to a leader. A commit is final, so an
/// entry never becomes wrong, and losing one only makes a request wait for the intent. Pure.
class CommitCache {
 public:
  void Add(const txn::Id& id, std::uint64_t at);
  /// The time of the version that the intent will become; 0: unknown.
  std::uint64_t CommitTimeOf(const txn::Intent& intent) const;

 private:
  struct Commit {
    std::uint64_t began;
    std::uint64_t at;
  };

  std::unordered_map<std::uint64_t, Commit> commits_;  // by the number of the transaction
  std::deque<std::uint64_t> order_;                    // the oldest first
};

/// Whether the intent has committed at `locked.since()`, and the lock was granted with its value.
/// Any other intent is later than the key's newest version, so a lock's holder needs no cache.
bool IsVersionOfLock(const txn::Intent& intent, const txn::Item& locked);

}  // namespace coterie::ranges
