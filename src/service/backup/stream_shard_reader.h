#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "model/streams/contents.h"
#include "model/streams/store.h"
#include "node/kind/stream_admin.h"
#include "service/backup/archive_protocol.h"
#include "service/backup/cut.h"

namespace coterie::node::backup {

/// Reads one shard for a backup of streams. It lives on the reactor that has the replica. All calls
/// fail with kNotReplica if there is none, or another one than Begin found.
class StreamShardReader {
 public:
  StreamShardReader(runtime::World& world, Kind& ordered, ShardId shard)
      : ordered_(ordered),
        shard_(shard),
        job_(world, BackupJobSpec("backup of stream shard " + std::to_string(shard.value))) {
    job_.Idle({});
  }

  /// Returns when the replica has all that was acknowledged before.
  runtime::Task<Status> CatchUp(Instant deadline);
  /// From now on it records the transactions that end.
  Status Begin();
  /// Fixes the state to read, without the recorded transactions that are later than `decisions`.
  Status TakeView(const StreamPlaces::Decisions& decisions);

  struct Rows {
    struct Row {
      char space;
      std::string bytes;  ///< as streams::Append writes it
    };
    std::vector<Row> rows;
    bool more = false;  ///< of the same partition
  };
  /// The next rows of a partition. Once it has no more, another one may be read. With `from`, its
  /// batches begin there, and its extents have the incarnation as `slot` and the omitted
  /// transactions as `open`.
  runtime::Task<Result<Rows>> ReadSome(std::string partition, std::optional<PartitionCursor> from);

 private:
  Status CheckSameReplica() const;

  Kind& ordered_;
  const ShardId shard_;
  runtime::Job job_;
  LoggedShard here_;
  std::shared_ptr<const streams::TransactionEnds> ends_;  // until the view is taken
  std::unique_ptr<storage::ReadView> view_;
  std::map<std::string, streams::ContentsReader::Omitted> omitted_;  // by partition
  std::unique_ptr<streams::ContentsReader> reader_;
};

}  // namespace coterie::node::backup
