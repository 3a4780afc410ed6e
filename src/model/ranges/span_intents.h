#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// The span intents of a shard (README.md, "Deleting a span"). Each *covers* the keys of its span
/// whose newest version is a value not later than its `upto`, and stands for a deletion intent on
/// each of them. They are few, and all in memory. Pure, apart from Load.
///
/// A command that changes them must be the last of its batch, since Follow sees only whole batches.
class SpanIntents {
 public:
  using HybridTime = clock::HybridTime;

  /// The first byte of their records, which are in the order of their spans' first keys.
  static constexpr char kSpace = 'e';
  /// Where the records of the spans from `key` on begin.
  static std::string RecordsBegin(std::string_view key);

  /// Errors: kCorruptState, kIo.
  Status Load(const storage::Engine& engine);
  /// `change` is written to the Engine.
  void Follow(const storage::Batch::Change& change);
  bool empty() const { return all_.empty(); }

  // What commands do. They add their changes to `batch`.

  /// Writes or undoes one. LOCKED: another transaction has one that overlaps.
  txn::Reply Write(const txn::DeleteSpan& deletion, storage::Batch& batch) const;
  /// Turns all those of a transaction before the key `end` into range tombstones, or removes them.
  /// False: it has none.
  bool Conclude(const txn::Resolve& resolve, std::string_view end, storage::Batch& batch) const;
  /// Each side of a split gets its part of those that reach over the key.
  void CutLeft(const std::string& key, storage::Batch& batch) const;
  void CutRight(const std::string& key, storage::Batch& batch) const;

  // What they mean.

  /// The one that covers a key whose newest version is a value of the time `written`; null: none.
  const txn::DeleteSpan* Covering(std::string_view key, HybridTime written) const;
  /// The first that overlaps `span`, is not undone, and that `counts`; null: none.
  const txn::DeleteSpan* Find(const txn::Span& span,
                              const std::function<bool(const txn::DeleteSpan&)>& counts) const;
  /// Shows `visit` each that overlaps `span`, undone ones too, as an intent on its first key there.
  /// The result of `visit` is ignored.
  void Visit(const txn::Span& span,
             const std::function<bool(std::string_view key, const txn::Intent&)>& visit) const;

  /// The intent that one stands for.
  static txn::Intent IntentOf(const txn::DeleteSpan& deletion);
  /// BLOCKED by one, at `key`.
  static txn::Reply BlockedBy(const txn::DeleteSpan& deletion, const std::string& key);

 private:
  void PutPieces(const std::string& key, bool right, storage::Batch& batch) const;

  std::map<std::string, txn::DeleteSpan, std::less<>> all_;  // by their records
};

}  // namespace coterie::ranges
