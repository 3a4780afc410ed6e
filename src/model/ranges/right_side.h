#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "model/ranges/layout.h"
#include "storage/engine.h"
#include "txn/sorted_block.h"

namespace coterie::ranges {

/// The first state of the shard that a split makes: a copy of what the one that is split has behind
/// a key, and of every change meanwhile. So the split itself copies nothing, however much there is.
/// The copy is ingested as files. Changes to copied records wait in order until those have arrived.
class RightSide {
 public:
  /// `from` outlives it; `to` is empty.
  RightSide(const storage::Engine& from, std::unique_ptr<storage::Engine> to,
            const txn::Split& split);

  /// The key does not identify a split: after a merge, the next split there creates another shard.
  bool IsOf(const txn::Split& split) const {
    return split.shard() == shard_ && split.at() == begin_;
  }
  /// Copies on, for about so many records. True: all is there. Errors: those of the engines.
  Result<bool> CopySome(std::size_t records_max);
  /// Whether CopySome can do nothing until a file is written.
  bool waiting() const { return ingestion_ != nullptr; }
  /// `batch` is being written to `from`.
  Status Follow(const storage::Batch& batch);
  /// `records` have been ingested into `from`.
  Status Follow(const storage::SortedRecords& records);
  storage::Engine& engine() { return *to_; }
  /// Of keys and values, as ShardMeta.bytes.
  std::uint64_t bytes() const { return bytes_; }

 private:
  using Change = std::variant<storage::Batch, storage::SortedRecords>;

  bool IsCopied(std::string_view record) const;
  /// Writes the queued changes, as far as they need not wait.
  Status WriteQueued();

  const storage::Engine& from_;
  const std::unique_ptr<storage::Engine> to_;
  const std::uint64_t shard_;
  const std::string begin_;
  const std::vector<layout::Span> spans_;
  std::size_t span_ = 0;
  std::string next_;  // the first record that is not copied
  std::uint64_t bytes_ = 0;
  // These reach `to_` in this order. The first two do not exist together.
  txn::BlockBuilder file_;
  std::unique_ptr<storage::Ingestion> ingestion_;
  std::deque<Change> queued_;
  std::size_t queued_bytes_ = 0;  // since `file_` was begun
};

}  // namespace coterie::ranges
