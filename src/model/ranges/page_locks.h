#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "txn/options.h"

namespace coterie::ranges {

/// The locks that reads have taken on the keys of whole pages (txn/README.md, "Locking a page").
/// Others wait for them as for any lock, but a page is taken and released as one. No commit checks
/// them, so they may be dropped at any time. Pure.
class PageLocks {
 public:
  bool empty() const { return pages_.empty(); }
  /// Whether so many keys may still be locked.
  bool HasRoom(std::size_t keys) const;
  /// Requires: `keys` ascend, and no other transaction has a conflicting lock on one of them.
  void Take(const txn::PageLock& lock, std::vector<std::string> keys);
  /// Releases the pages of a transaction whose number is below `before`.
  void Release(const txn::Id& who, std::uint64_t before = UINT64_MAX);
  void Clear();

  /// Another transaction that keeps `who` from having the key in that mode; null: none.
  const txn::Owner* HolderBut(std::string_view key, const txn::Id& who, txn::LockMode mode) const;
  bool Holds(std::string_view key, const txn::Id& who) const;
  /// Whether another transaction has locked a key within the span.
  bool HasOthersIn(const txn::Span& span, const txn::Id& who) const;
  /// Adds the keys from `from` on to a handover, as ordinary locks, while it stays below
  /// `bytes_max`.
  void Export(std::string_view from, std::size_t bytes_max, txn::Many& handover) const;

 private:
  struct Page {
    txn::PageLock lock;
    std::vector<std::string> keys;  // ascending, at least one

    bool Has(std::string_view key) const;
  };
  std::vector<Page> pages_;
  std::size_t keys_ = 0;
};

}  // namespace coterie::ranges
