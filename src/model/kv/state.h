#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/kv/checkpoint.h"
#include "model/kv/deletion_log.h"
#include "model/kv/import.h"
#include "model/kv/key_cache.h"
#include "model/kv/key_ranges.h"
#include "model/kv/layout.h"
#include "model/kv/lease_table.h"
#include "model/kv/range.h"
#include "model/kv/receipts.h"
#include "model/kv/resident_reads.h"
#include "model/kv/staged_txn.h"
#include "model/kv/store.h"
#include "model/kv/txn.h"
#include "model/kv/version_lists.h"
#include "model/kv/watch_hub.h"

namespace coterie::kv {

class UndoLists;

/// How far a txn has come.
struct TxnProgress {
  TxnPath path;                        ///< decided before its first write
  etcdserverpb::TxnResponse response;  ///< ends with the operation under way
  KeyRanges deleted;                   ///< by the operations that are complete
  bool may_pause = true;               ///< in the operation under way
};

/// A command that deletes more than one turn may look at, half done. What it has written lies at a
/// revision that nobody reads before it is over; after a crash it is begun anew and writes the
/// same.
struct Unfinished {
  LogIndex index;
  TxnProgress txn;
  AnswerBudget budget;
  etcdserverpb::DeleteRangeResponse response;
  /// The key record that a deletion goes on at, or the key for a lease; "": its first.
  std::string next;
  std::uint32_t changes = 0;
};

/// The records before a clear, for as long as a reader has pinned them.
struct ClearedRecords {
  Revision from = 0;
  Revision until = 0;       ///< the revision of the clear
  std::uint64_t bytes = 0;  ///< in the engine
  std::shared_ptr<ResidentTable> table;
  std::unique_ptr<storage::ReadView> view;
  DeadRanges dead;
};

/// What a Store is made of. The Engine and `table` hold the truth; the rest is derived, or bounded.
struct StoreState {
  StoreState(runtime::Executor& executor, StoreOptions o)
      : options(std::move(o)),
        cache(options.key_cache ? options.key_cache
                                : std::make_shared<KeyCacheMemory>(options.key_cache_bytes_max)),
        hub(options.watch_ring_bytes_max),
        table_work(executor),
        checkpoint_due(executor) {}
  ~StoreState();

  bool redis_model() const { return redis.since != 0; }
  bool keeps_history() const { return !redis_model() || redis.history_renewed != 0; }
  /// The first revision whose events are in the Engine.
  Revision events_from() const { return keeps_history() ? meta.compacted : meta.revision + 1; }
  ResidentMemory& resident_memory() const { return *cache.memory()->resident(); }
  /// Whether the engine is taking a checkpoint's file. Nothing else may be written meanwhile.
  bool ingesting() const { return checkpoint && checkpoint->ingestion != nullptr; }

  StoreOptions options;
  storage::Engine* engine = nullptr;
  layout::Meta meta;
  layout::PurgeCursor purge;
  std::uint64_t purged_changes = 0;  ///< this and the next two: see Store::PurgeProgress
  std::uint64_t purged_bytes = 0;
  std::uint64_t recent_put_bytes = 0;  ///< the sum over about the last kRecentPuts puts
  static constexpr std::uint64_t kRecentPuts = 64;
  std::uint64_t written_bytes = 0;
  std::uint64_t applied_puts = 0;
  Revision settings_revision = 0;  ///< see SettingsRevision
  ImportState import;
  bool frozen = false;  ///< `import` is running, but has not erased the store (erasing_import.h)
  std::optional<Unfinished> unfinished;
  StagedTxn staged;
  std::vector<StagedTxn> staged_earlier;  ///< the last few that ended; see FindStagedTxn
  Revision large_revision = 0;            ///< see LastLargeRevision
  KeyCache cache;                         ///< of the etcd model
  DeadRanges dead;
  PageCounts pages;
  LeaseTable leases;
  std::multiset<Revision> read_at;  ///< by RangeReaders: PurgeSome takes nothing of these
  Revision held_after = INT64_MAX;  ///< see HoldHistory
  WatchHub hub;
  std::vector<std::weak_ptr<const ReceiptListener::Callback>> receipt_listeners;
  const std::shared_ptr<const int> alive = std::make_shared<int>();  ///< for who may outlive it

  layout::Meta checkpointed;  ///< what the Engine has as `meta`
  Revision loaded_revision = 0;
  // Of the Redis model:
  RedisMeta redis;
  runtime::Notification table_work;  ///< this and the next: see table_upkeep.h
  runtime::Notification checkpoint_due;
  std::shared_ptr<ResidentTable> table;  ///< hides what the Engine has of the same records
  std::list<ClearedRecords> cleared;     ///< the oldest first
  Revision cleared_at = 0;               ///< the last clear since the store was loaded
  UndoLists* undo = nullptr;             ///< of the leader, while it has drafts in `table`
  StoredForms forms;
  LogIndex checkpoint_requested;
  std::string read_value;  ///< what ReadRecord has returned, unless that was resident
  VersionLists lists;
  DeletionLog deletions;
  std::optional<PendingCheckpoint> checkpoint;
  std::optional<PendingCount> count;
  std::uint64_t written_out = 0;  ///< see CheckpointStats
};

/// False while a paused command or a restore has versions above the store's revision.
inline bool IsSettled(const StoreState& state) {
  return !state.unfinished && state.staged.phase != StagedTxn::kCommitting &&
         !state.import.running();
}
/// Drops the table and its checkpoint. A store of the Redis model gets an empty one, for an engine
/// that has no version after `revision`.
void ReplaceTable(StoreState& state, Revision revision, bool none_stored);
/// Evicts what is beyond the memory's capacity. Not within a read, or before a batch is written.
void TrimTable(StoreState& state);
/// Retires the ClearedRecords that no reader has pinned.
void ReleaseCleared(StoreState& state, bool pinned_too);
/// Null: the store was not cleared since `revision`.
ClearedRecords* ClearedAt(StoreState& state, Revision revision);
DeadRanges& DeadRangesAt(StoreState& state, Revision revision);

/// See Store::LastChange; `head` is the key's newest change that the store still has.
Revision LastChangeOf(const StoreState& state, std::string_view key, const Head& head);
/// A scan sees nothing of purged keys, although the Engine steps over their tombstones. So a run
/// of them is recorded while it is visible, and the first scan that passes it learns the whole gap.
Status RecordDeletedRun(StoreState& state, std::string_view from);
/// Whether `command` writes to the Engine at once, together with the applied position. It then
/// needs a complete checkpoint before it.
bool NeedsWriteThrough(const StoreState& state, const model::StateMachine::Command& command);
/// After a compaction: ends the history of the Redis model if no reader can still follow it.
void EndUnusedHistory(StoreState& state);

/// RangeReader::VisitBackwards at any revision that is not purged. With `stopped_at`, it ends early
/// after many keys that were created since, and stores the end of the remaining range there.
Status ScanBackwards(StoreState& state, Revision revision, std::string_view key,
                     std::string_view range_end, const Store::Visit& visit,
                     std::string* stopped_at = nullptr);

struct Store::State : StoreState {
  using StoreState::StoreState;
};

}  // namespace coterie::kv
