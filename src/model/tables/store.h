#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "model/tables/dead_runs.h"
#include "model/tables/range_deletions.h"
#include "model/tables/requests.h"
#include "placement/table_schema.h"
#include "replication/leaderless/shard_store.h"
#include "storage/engine.h"

namespace coterie::tables {

using clock::VersionVector;

/// The tables of all wide-column shards on one reactor. A write goes to the engine as a merge,
/// and only a hot key is read now and then; durability is the journal's. Nothing suspends, and
/// reads may run inside storage::ReadAttempts.
class Store final : public leaderless::ShardStore {
 public:
  /// Once, before all else. `engine` outlives this.
  void Attach(storage::Engine& engine) { engine_ = &engine; }
  /// Loads what the engine has of a shard, or begins it empty. Errors: kCorruptState, kIo.
  Status OpenShard(ShardId id);
  bool HasShard(ShardId id) const { return shards_.contains(id); }
  /// Writes all changes and applied vectors to the engine.
  Status WriteBack();
  /// The first error of the engine. From then on every call that returns a Status fails.
  const Status& failure() const { return failure_; }

  // leaderless::ShardStore
  Status Apply(const leaderless::MutationView& mutation) override;
  const VersionVector& Applied(ShardId id) const override { return shards_.at(id).applied; }
  void RaiseApplied(ShardId id, const VersionVector& to) override;
  Status DropShard(ShardId id) override;
  Status VisitCells(ShardId id, std::string from, std::string to,
                    const CellVisitor& visit) override;
  Status JoinCell(ShardId id, std::string_view key, std::string_view cell) override;
  std::optional<VersionVector> ContextOf(std::string_view cell) const override;
  std::optional<std::string> WithContext(std::string_view cell,
                                         const VersionVector& applied) const override;

  // The calls below require that the shard is open.

  struct Prepared {
    std::vector<leaderless::CellDelta> cells;
    bool adds = false;             ///< it stores a value, and does not only delete
    bool loses_to_future = false;  ///< stored data with a timestamp in the future hides part of it
  };
  /// Turns a request into the cells of the mutation `dot`, and changes nothing. It reads only for
  /// counters, and while the shard has timestamps in the future. Error kMalformed.
  Result<Prepared> Prepare(ShardId id, const WriteRequest& request, clock::Dot dot, Timestamp now);

  /// Returns about a mebibyte at most, and looks at a bounded number of records, so a reply may
  /// have fewer rows than there are. It leaves out the `dropped` columns. Error kTooLarge: the live
  /// cells of one row exceed kRowBytesMax.
  /// ReadRequest::entries_of needs `shared`: the mutations that every replica of the read has.
  Result<ReadReply> Read(ShardId id, const ReadRequest& request,
                         std::span<const ColumnId> dropped = {},
                         const VersionVector* shared = nullptr);
  static constexpr std::size_t kRowBytesMax = 28u << 20;
  /// Removes the partitions from the token bound `end` on, after a split. Their index entries are
  /// left to the next sweep. Errors: kCorruptState, kIo.
  Status Trim(ShardId id, const std::string& end);
  /// Of the records whose keys begin with `within`.
  std::uint64_t ApproximateBytes(ShardId id, const std::string& within = "") const;

  struct SweepOptions {
    /// Every replica has these mutations durably, and this one has all that they made before.
    const VersionVector& stable;
    const placement::TableSchema& schema;
    std::uint64_t now_s = 0;
    std::string end{};  ///< the token bound at which a shard that was split ends; "": none
  };
  /// Does one step of removing deleted and expired data, and returns whether there was work. A
  /// cache miss undoes the step.
  Result<bool> Sweep(ShardId id, const SweepOptions& options);
  /// The records that sweeps have looked at, in all shards.
  std::uint64_t swept_records() const { return swept_records_; }
  /// An estimate of the records that the sweeps in progress have yet to look at.
  std::uint64_t SweepBacklog(ShardId id) const;
  /// The least grace period of a tombstone, and the least pause between two sweeps of a shard.
  static constexpr std::uint64_t kGraceMinSeconds = 60;

  /// A sweep in progress.
  struct Pass {
    std::string from;  ///< the next record
    std::string to;    ///< "": the end of the shard
    VersionVector stable;
    std::uint64_t began_s = 0;
    std::uint64_t due_s = UINT64_MAX;  ///< when something that it has kept can be removed
    std::uint64_t records = 0;         ///< that it has looked at
  };

 private:
  struct Shard {
    std::string prefix;
    VersionVector applied;
    Timestamp newest = kNoTimestamp;   // of all cells ever
    std::uint64_t due_s = UINT64_MAX;  // when a sweep will find something
    bool changed = false;              // the above differ from the engine's

    VersionVector superseding;  // the mutations that stale_runs_ rests on
    std::optional<Pass> pass;
    std::uint64_t rest_until_s = 0;
    // A pass also begins when half of what the last one found has been written since.
    std::uint64_t written_bytes = 0;
    std::uint64_t swept_bytes = 0;
    std::uint64_t records = 0;  // that the last pass saw, and that were written since
    std::uint64_t swept_revision = UINT64_MAX;  // of the schema, for dropped tables
    /// Partitions with a recent deletion of many rows, and rows with many deleted elements. They
    /// are swept as soon as the deletion is stable, so that reads do not step over what it hides.
    std::map<std::string, Pass> deleted;
  };
  /// How often a key was merged lately.
  struct MergeCount {
    std::uint32_t fingerprint = 0;
    std::uint32_t merges = 0;
  };

  Status Checked(Status status);
  Status FlushPending();
  /// True for every few calls with a key that is hot.
  bool CountMerge(std::string_view key);
  /// Returns what CountMerge does.
  bool Merge(std::string key, std::string_view fields);
  void NoteCells(Shard& shard, std::string_view key, std::string_view fields);
  /// Has one row swept once all that is applied now is stable. `row` is as for RowKey.
  static void ScheduleSweep(Shard& shard, const std::string& row);
  void PutState(ShardId id, Shard& shard);
  Result<std::string> Get(const Shard& shard, std::string_view key);
  Result<Timestamp> DeletedAt(const Shard& shard, std::string_view key, std::uint32_t field);
  Status PrepareCounters(ShardId id, const WriteRequest& request, clock::Dot dot, Timestamp now,
                         Prepared& prepared);
  Result<bool> LosesToFuture(const Shard& shard, const RecordUpdate& record, Timestamp now);
  Status DropDeadTables(Shard& shard, const placement::TableSchema& schema);
  static bool IsPassDue(const Shard& shard, std::uint64_t now_s);
  /// Returns whether the pass has ended.
  Result<bool> ContinuePass(ShardId id, Pass& pass, const SweepOptions& options);

  // store_caches.cc. A cache miss or an error of the engine only leaves the caches as they are.

  /// Must be called for each record that is joined into the engine.
  void UpdateCaches(const Shard& shard, std::string_view key, std::string_view fields);
  /// For a change that can remove a deletion. `partition` is the prefix of its keys in the shard.
  void ForgetPartition(const Shard& shard, std::string_view partition);
  /// Looks at `records_max` of the elements that the row record `fields` deletes.
  void FindReplacedElements(Shard& shard, std::string_view key, std::string_view fields,
                            std::size_t records_max);
  /// Does nothing if the partition has more than `records_max` of them.
  void CacheRangeDeletions(const Shard& shard, const std::string& partition,
                           std::size_t records_max);
  /// Has the caches learn from the hot records of a mutation that was applied.
  void LearnFromWrite(Shard& shard, const leaderless::MutationView& mutation,
                      std::span<const std::size_t> hot);

  storage::Engine* engine_ = nullptr;
  Status failure_;
  std::map<ShardId, Shard> shards_;
  storage::Batch pending_;  // given to the engine before any read
  std::array<MergeCount, 4096> merge_counts_{};
  DeadRuns dead_runs_;
  DeadRuns stale_runs_;  // in their place, for reads that also pass stale entries
  RangeDeletionCache range_deletions_;
  std::uint64_t swept_records_ = 0;
};

}  // namespace coterie::tables
