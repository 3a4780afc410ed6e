#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "node/kind/ranges.h"
#include "txn/writes.h"

namespace coterie::node {

// Streaming rules out PREPARE, so it begins shortly before the buffer is full.
inline constexpr std::size_t kFirstFlushKeys = txn::kMutationsMax / 8 * 7;
inline constexpr std::size_t kFirstFlushBytes = txn::kMutationBytesMax / 8 * 7;
inline constexpr std::size_t kFirstFlushLocks = 100'000;

/// What an OpenTransaction offers for work on whole tables (txn/README.md, "Large transactions").
/// Errors are those of RangeTransaction.
class LargeTransaction {
 public:
  virtual ~LargeTransaction() = default;

  /// Whether it is time to Flush: the buffered writes are near a limit, or exceed `bytes_max`,
  /// or the node is short of memory.
  virtual bool IsFull(std::size_t bytes_max) const = 0;
  /// Sends the buffered writes within `span` to their shards, where they stay invisible to others
  /// until the commit. Afterwards the transaction cannot be prepared.
  virtual runtime::Task<Status> Flush(txn::Span span) = 0;
  /// Whether it has flushed something.
  virtual bool streams() const = 0;

  /// Whether DeleteSpans may be called: it has not written in the spans.
  virtual bool CanDeleteSpans(const std::vector<txn::Span>& spans) const = 0;
  /// Deletes the values that the disjoint spans have at its read time, by one log entry for each
  /// span and shard. Keys that others insert later stay. False: nothing is deleted, since another
  /// transaction has locked or changed one of the keys. It streams afterwards in both cases.
  virtual runtime::Task<Result<bool>> DeleteSpans(std::vector<txn::Span> spans) = 0;
  /// As txn::Transaction has them.
  virtual void BeginLargeWrite(txn::Isolation isolation) = 0;
  virtual bool UsePageLock(std::string_view key) = 0;

  /// As Flush, of sorted blocks (txn/sorted_block.h) with disjoint spans, which are sent together.
  /// Returns the parts that were not written because their spans are not vacant. Requires:
  /// Ranges::CanIngest, and it has not written those keys. After an error it can only end.
  virtual runtime::Task<Result<std::vector<std::string>>> Ingest(
      std::vector<std::string> /*blocks*/) {
    co_return Fail(ErrorCode::kUnimplemented);
  }
};

}  // namespace coterie::node
