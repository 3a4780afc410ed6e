#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "coterie/txn.pb.h"
#include "storage/engine.h"
#include "txn/written_spans.h"

namespace coterie::ranges {

/// Remembers where a replica was written since recent backups, in bounded memory (README.md,
/// "Written spans"). It may name keys that were not written, but omits none. It does nothing until
/// the first query.
class WriteTracker {
 public:
  WriteTracker() = default;
  WriteTracker(const WriteTracker&) = delete;
  WriteTracker& operator=(const WriteTracker&) = delete;
  ~WriteTracker() { Reset(); }

  /// Forgets all backups, because the state was replaced.
  void Reset();
  /// Notes the versions and range tombstones of a batch, and the keys that a merge adds.
  void Follow(const storage::Batch& batch, const txn::ShardMeta& before,
              const txn::ShardMeta& after);
  void Add(txn::KeySpan span, std::uint64_t at);
  void AddKey(std::string_view key, std::uint64_t at);
  /// Requires: no intent in `span` can commit by the reader's time.
  txn::WrittenPage Answer(const txn::WrittenQuery& query, const txn::KeySpan& span,
                          const txn::ShardMeta& meta);
  std::size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    txn::KeySpan span;
    std::uint64_t at = 0;  ///< of the latest write in it

    std::size_t bytes() const { return sizeof(Entry) + span.begin.size() + span.end.size(); }
  };
  void ForgetBeforeBase();
  /// Leaves at most three quarters of the entries.
  void Shrink();
  void Recount();

  std::vector<std::uint64_t> marks_;  // the latest last
  std::vector<Entry> entries_;        // in no order, and they may overlap
  std::uint64_t floor_ = 0;           // writes up to this time are not known
  std::uint64_t base_at_ = 0;         // of the base of the latest incremental backup
  std::uint64_t marked_at_ = 0;       // of the last write before the latest mark
  std::size_t bytes_ = 0;
  std::uint64_t shares_ = 1;  // by which the limit of a large shard is multiplied
  // The entries between these are sorted, disjoint and later than the latest mark.
  std::size_t sorted_begin_ = 0;
  std::size_t sorted_end_ = 0;
};

}  // namespace coterie::ranges
