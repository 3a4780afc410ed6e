#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/effects_cut.h"
#include "backup/state_rows.h"
#include "service/backup/archive_protocol.h"

// The archive of a stream keyspace. Batches and aborted transactions are log rows; the list of
// streams, consumers' offsets, extents and queues are state rows. A cut omits open transactions,
// so their batches arrive in a later window than their neighbors. Pure.
namespace coterie::cli {

/// If `record` is a partition's extent, notes where the next cut begins.
void AdvanceCursor(const storage::BackupRecord& record, node::backup::StreamCursor& cursor);

/// Divides the records of cuts into log rows and state rows.
class StreamArchiver {
 public:
  /// Forgets the cursor of an unfinished window.
  void Restart() { cursor_.clear(); }
  /// `state` null: state rows are dropped. Errors: kMalformed, those of `log`.
  Status Take(const storage::BackupRecord& record, StateDiff* state, const RecordSink& log);
  /// Returns the cursor of the next window.
  std::string Finish();

 private:
  node::backup::StreamCursor cursor_;
  std::int64_t settled_end_ = 0;  // of the partition that is being read: its first omitted offset
  /// The offset and checksum of the log rows that later cuts repeat, by partition and incarnation.
  std::map<std::pair<std::string, std::uint64_t>, std::set<std::pair<std::int64_t, std::uint64_t>>>
      repeated_;
};

/// The state rows of `earlier`, with the partitions as long as in `later`, and with the streams
/// that only that has. A stream that was deleted in between stays as it was.
StateRows WithLaterRecords(StateRows earlier, const StateRows& later);

/// Passes the records of a backup on, with a marker in place of each batch that a relay has sealed
/// after the time of its database.
class LateBatchFilter {
 public:
  /// `cut` outlives it.
  LateBatchFilter(const EffectsCut& cut, RecordSink sink) : cut_(cut), sink_(std::move(sink)) {}

  /// Errors: those of the sink.
  Status Take(const storage::BackupRecord& record);
  /// The topics of which a database has consumed records that were not passed on.
  const std::set<std::string>& overconsumed() const { return overconsumed_; }

 private:
  const EffectsCut& cut_;
  const RecordSink sink_;
  std::set<std::string> overconsumed_;
};

/// Writes the records that a backup would have had, from the state rows and log rows up to then.
class StreamMerge {
 public:
  /// `state` outlives it. It keeps about `buffer_bytes` of batches, so that those of one partition
  /// are restored together, and also the batches that follow an open transaction.
  StreamMerge(const StateRows& state, RecordSink sink, std::size_t buffer_bytes = 32U << 20)
      : state_(state), sink_(std::move(sink)), buffer_bytes_(buffer_bytes) {}

  // Errors: kMalformed, those of the sink.
  Status Begin();
  Status TakeLogRow(std::string_view bytes);
  Status End();

 private:
  struct Batch {
    std::int64_t next = 0;
    std::string record;
  };
  struct Partition {
    std::uint64_t incarnation = 0;
    std::int64_t start = 0;
    std::int64_t end = 0;
    bool compacts = false;
    std::map<std::int64_t, Batch> held{};  ///< an earlier batch may still arrive
    std::vector<std::string> ready{};
    std::optional<std::int64_t> first{};  ///< the offset of the first batch that was released
    std::int64_t next = 0;                ///< the offset after the last one
    bool begun = false;                   ///< the sink has its first extent
    std::map<std::int64_t, std::string> aborted{};
  };

  void Release(Partition& partition, std::int64_t up_to);
  Status WriteExtent(const std::string& name, const Partition& partition, std::int64_t end);
  Status Flush();

  const StateRows& state_;
  const RecordSink sink_;
  const std::size_t buffer_bytes_;
  std::map<std::string, Partition, std::less<>> partitions_;
  std::size_t ready_bytes_ = 0;
};

}  // namespace coterie::cli
