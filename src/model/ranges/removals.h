#pragma once

#include <cstddef>
#include <string_view>

#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/ranges/lookups.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// What range tombstones, and the reader's own span intents, hide from one Read.
class Removals {
 public:
  using HybridTime = clock::HybridTime;

  /// Both outlive it. `upto`: tombstones up to then may be older than the reader.
  Removals(Lookups& lookups, const txn::Read& read, HybridTime upto);

  /// False: RemovedAt is 0 for all keys of the read.
  bool any() const { return has_tombstones_ || has_own_; }
  /// Whether the reader has deleted a part of the span itself.
  bool has_own() const { return has_own_; }
  /// When the value that the key got at `written` was removed; 0: it was not. A time after the
  /// read's own means that the read must be repeated later. To be called for each value in turn.
  HybridTime RemovedAt(std::string_view key, HybridTime written);
  /// Whether so many values in a row were removed that the page should end. The next one then
  /// begins with Skip.
  bool ends_page() const;
  /// Shortens `span` by the keys at its front that are known to be hidden, or found to be in one
  /// step. Returns what that has cost, in records. Errors: kCorruptState, kIo.
  Result<std::size_t> Skip(const storage::Engine& engine, txn::Span& span);

 private:
  /// The reader's own deletion that it sees in the span; null: none.
  const txn::DeleteSpan* OwnIn(const txn::Span& span) const;
  bool Sees(const txn::DeleteSpan& deletion) const;
  RangeTombstones::Hidden HiddenAtFront(const txn::Span& span) const;

  Lookups& lookups_;
  const txn::Read& read_;
  const HybridTime upto_;
  const bool has_tombstones_;
  const bool has_own_;
  std::size_t removed_in_a_row_ = 0;
};

}  // namespace coterie::ranges
