#pragma once

// The runs of a shard, as its ShardMeta lists them (README.md, "Runs"). What these functions do to
// pending runs is the same on every replica.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "coterie/txn.pb.h"
#include "model/ranges/layout.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// Each pending run costs a lookup within its keys, and the shard's meta record holds some of those
/// keys. Intents beyond either limit are stored as those of other transactions. Replicas must agree
/// on both.
inline constexpr int kPendingRunsMax = 16;
inline constexpr std::size_t kRunKeyBytesMax = 1024;

inline bool IsCommitted(const txn::Run& run) { return run.committed_at() != 0; }
inline bool SpanContains(const txn::Span& span, std::string_view key) {
  return key >= span.begin() && (span.end().empty() || key < span.end());
}

/// The pending run for an intent of `owner` on `key`, which is started if necessary. Null: the
/// intent does not go into a run.
txn::Run* RunFor(const txn::Owner& owner, std::string_view key, txn::ShardMeta& meta);
/// Writes `intent`, which replaces `before` (null: nothing), and sets its `run`.
void PutInRun(const std::string& key, const txn::Intent* before, txn::Intent& intent, txn::Run& run,
              storage::Batch& batch);
/// Commits or removes the pending runs of a transaction, and adds them to `concluded`.
void ConcludeRuns(const txn::Resolve& resolve, txn::ShardMeta& meta, storage::Batch& batch,
                  std::vector<txn::Run>& concluded);
/// Removes all records of a run with one write.
void DropRunRecords(const txn::Run& run, storage::Batch& batch);

/// Cuts the runs of one side of a split to the bounds in `meta`. `stored` still has both sides.
/// Errors of both: the engine's.
Status ClipRuns(const storage::Engine& stored, txn::ShardMeta& meta, storage::Batch& batch);
/// Removes the records of all runs from `key` on, also of runs that the shard does not list.
Status DropRunRecordsFrom(const storage::Engine& stored, std::string_view key,
                          storage::Batch& batch);

/// The first part of `span`, or its last if `reverse`, with at most `records_max` records of each
/// committed run that has undone ones. RunView hides those, so a scan cannot count them.
Result<txn::Span> LimitUndoneRecords(const storage::Engine& stored, const txn::ShardMeta& meta,
                                     txn::Span span, bool reverse, std::size_t records_max);

/// Two replicas at one log position have the same result exactly if they have converted the same.
std::string ConversionProgress(const txn::ShardMeta& meta);

/// The fields of a run's record that decide its version.
struct RunRecord {
  std::uint64_t at = 0;
  bool removed = false;
  bool undone = false;
  bool replaces = false;
  std::string_view value{};
  std::string_view departures{};

  /// False if it was rolled back, or is a duplicate of a flush that came after the commit.
  bool BecomesVersion(std::uint64_t committed_at) const;
  layout::Version version() const {
    return {.removed = removed, .value = value, .departures = departures};
  }
};
/// Does not copy, since a scan parses one for each row. nullopt: the bytes are damaged.
std::optional<RunRecord> ParseRunRecord(std::string_view bytes);

}  // namespace coterie::ranges
