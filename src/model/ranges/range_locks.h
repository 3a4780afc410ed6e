#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"

namespace coterie::ranges {

/// Shared locks on any number of keys, kept as a bounded number of ranges around them
/// (txn/README.md, "Range locks"). A transaction's ranges have one grant, and are lost together.
/// Pure.
class RangeLocks {
 public:
  using HybridTime = clock::HybridTime;

  /// Requires: `keys` ascend, and no other transaction has a conflicting lock on one of them.
  void Take(const txn::Owner& who, std::span<const std::string* const> keys, HybridTime now);
  /// 0: it has no ranges.
  HybridTime GrantedAt(const txn::Id& who) const;
  void Release(const txn::Id& who);
  void Clear() { holders_.clear(); }

  /// Another transaction with a range around the key; null: none.
  const txn::Owner* HolderBut(std::string_view key, const txn::Id& who) const;
  bool HasOthersIn(const txn::Span& span, const txn::Id& who) const;

  /// Adds a Lock for each holder, as far as they fit into `bytes_max`.
  void Export(std::size_t bytes_max, txn::Many& handover) const;
  void Inherit(const txn::Lock& exported);

 private:
  struct Holder {
    txn::Owner who;
    HybridTime granted;
    std::vector<txn::Span> ranges{};  // disjoint and ascending

    /// The first range that ends after the key; null: none.
    const txn::Span* From(std::string_view key) const;
    bool Covers(std::string_view key) const;
  };
  std::vector<Holder> holders_;
};

}  // namespace coterie::ranges
