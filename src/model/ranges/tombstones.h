#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/layout.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// Which spans of keys were removed as a whole, and when. They are few: one for each table that was
/// dropped lately, and for each span that a transaction has deleted. Pure.
class RangeTombstones {
 public:
  using HybridTime = clock::HybridTime;
  static constexpr HybridTime kAnyTime{UINT64_MAX};

  /// From `at` on, it hides the versions that are not later than `upto`.
  struct One : layout::RangeTombstone {
    HybridTime upto;
    /// A transaction has deleted the keys that had a value at `upto`, and change feeds report each.
    /// Otherwise all keys of the span count as written at `at`.
    bool is_deletion = false;
  };
  /// The value of the record of a deletion. That of any other tombstone is empty.
  static std::string DeletionValue(HybridTime upto);

  RangeTombstones() = default;
  RangeTombstones(RangeTombstones&&) = default;
  RangeTombstones& operator=(RangeTombstones&&) = default;

  void Clear();
  /// Replaces all by those of `engine`. Errors: kCorruptState, kIo.
  Status Load(const storage::Engine& engine);
  /// `value`: of its record.
  void Add(layout::RangeTombstone tombstone, std::string_view value = {});
  void Remove(const layout::RangeTombstone& tombstone);
  bool empty() const { return all_.empty(); }

  /// When one removed the value that the key got at `written`, if that was by `read_at`; else 0.
  HybridTime RemovedAt(std::string_view key, HybridTime written,
                       HybridTime read_at = kAnyTime) const;
  /// When the key was last written, given its newest version. If that is later than `written`, the
  /// key holds nothing.
  HybridTime LastWritten(std::string_view key, HybridTime written, bool has_value) const;
  /// Whether one has removed some of `span` after `after`, and at `upto` at the latest.
  bool Any(const txn::Span& span, HybridTime after, HybridTime upto) const;
  /// Null: there is none.
  const One* Oldest() const { return all_.empty() ? nullptr : &all_.begin()->second; }

  /// Keys whose versions up to some time are all hidden.
  struct Hidden {
    txn::Span span{};
    HybridTime upto{};  ///< 0: none are, and `span` means nothing
  };
  /// What a read at `read_at` does not see around `key`, or directly before it.
  Hidden HiddenAround(std::string_view key, bool before, HybridTime read_at) const;
  /// The deletions within `span` that have the earliest time in [from, before).
  std::vector<const One*> FirstDeletions(const txn::Span& span, HybridTime from,
                                         HybridTime before) const;

 private:
  /// By where they begin; each holds until the next.
  using Pieces = std::map<std::string, std::vector<const One*>, std::less<>>;
  Pieces::iterator SplitAt(const std::string& key);

  std::map<std::string, One> all_;  // by their records, so the oldest first
  Pieces pieces_;                   // each with the oldest first
};

}  // namespace coterie::ranges
