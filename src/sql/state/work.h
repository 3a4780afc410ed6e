#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/finger_map.h"
#include "base/knob.h"
#include "base/metrics.h"
#include "clock/hybrid.h"
#include "node/kind/large_transaction.h"
#include "node/kind/ranges.h"
#include "runtime/memory_budget.h"
#include "sql/error.h"
#include "sql/state/activity/waits.h"
#include "sql/state/catalog_lease.h"
#include "sql/state/database.h"
#include "sql/state/snapshot.h"
#include "sql/state/work_watcher.h"

namespace coterie::effects {
class Effect;
}
namespace coterie::relay {
class EffectBuffer;
}

namespace coterie::sql {

/// 40001.
std::unexpected<SqlError> TableHasChanged();

/// What a session reads and writes in one transaction.
///
/// A read with a Snapshot sees what that does. One without sees all of the transaction's writes,
/// and at read committed what others had committed at the last BeginStatement.
///
/// A storage that the transaction itself began (CREATE TABLE, TRUNCATE, CREATE INDEX) is nobody
/// else's before the catalog says so. So the first statement that writes there *fills* it in
/// portions, each committed at once: if the transaction ends without effect, what is left is swept.
/// Later statements write there as anywhere else, so that snapshots and savepoints hold. There are
/// no portions at repeatable read, to which they would be what others have written since, nor under
/// a savepoint that is younger than the storage. Sorted blocks (Ingest) count as portions.
///
/// A session links those that it waits in into SessionActivity::works.
class Work : public runtime::ListNode {
 public:
  /// The state of an error that no client sees: what was assumed of the catalog is not so.
  static constexpr std::string_view kOldCatalog = "COT01";

  /// `as_of`: it only reads, and that as it was then; 0: what is there now.
  explicit Work(Database& database, txn::Isolation isolation = txn::Isolation::kSerializable,
                clock::HybridTime as_of = {})
      : database_(database), isolation_(isolation), as_of_(as_of) {}
  /// Counts its buffers in that account. Requires: it has not been used.
  void ChargeTo(const runtime::MemoryAccount& account) {
    account_ = account;
    pending_memory_ = runtime::Reservation(account);
  }
  /// Without Commit nothing of it has happened.
  ~Work();
  Work(const Work&) = delete;
  Work& operator=(const Work&) = delete;
  /// Begins again at another level. Requires: it has neither written nor locked.
  void Restart(txn::Isolation isolation);

  /// What is in [begin, end) in key order, what was written here included; `limit` 0: all.
  runtime::Task<SqlResult<std::vector<txn::Item>>> Scan(std::string begin, std::string end,
                                                        std::uint32_t limit);
  /// Some of what is in each of the parts, as RangeTransaction::ScanMany. Requires: they are in one
  /// storage.
  runtime::Task<SqlResult<std::vector<txn::ScanPage>>> ScanMany(std::vector<txn::ScanPart> parts,
                                                                Snapshot* snapshot = nullptr);
  /// As RangeTransaction::BordersIn.
  SqlResult<std::vector<std::string>> BordersIn(const std::string& begin, const std::string& end);
  /// Error: 54000, there is too much for one transaction.
  SqlStatus Put(std::string key, std::string value);
  SqlStatus Remove(std::string key);

  // work_rows.cc: see "Moved rows" in txn/README.md.

  /// Remove, of a row's key. `destination`: the whole new key of a row that has MOVED.
  SqlStatus RemoveRow(std::string key, txn::Departure::Kind kind,
                      std::string_view destination = {});
  /// Whether UPDATE, DELETE and MERGE lock the rows that they find, and writes their unique keys.
  bool locks_rows() const;
  /// The next Lock is meant for these rows (OpenTransaction::TrackRows).
  void TrackRows(std::shared_ptr<txn::TrackedRows> rows) { tracked_ = std::move(rows); }
  /// The time at which the snapshot reads; 0: it has not read.
  std::uint64_t ReadTimeOf(const Snapshot& snapshot) const;
  /// The origin, without a key, of the rows that a cursor finds which has just been opened.
  txn::RowOrigin CursorOrigin();
  /// Whether only the key's leader can tell if the row is still there.
  bool MustTrace(const txn::RowOrigin& origin) const;
  /// A statement could not tell what has become of a row that it had found.
  void NoteUntracedRow() { ++untraced_rows_; }
  /// Grows whenever a statement may have missed such a row, or one of a prepared transaction.
  std::size_t missed_rows() const;

  // work_short.cc: what saves a short transaction a round trip.

  /// Whether the key can be written by PutIfAbsent: the statement stands alone at serializable.
  bool CanPutIfAbsent(const std::string& key);
  /// Put, but Commit or Flush fails with 40001 if the key has a value. Requires: CanPutIfAbsent.
  SqlStatus PutIfAbsent(std::string key, std::string value);
  /// As OpenTransaction::DeferLockConfirmation.
  void DeferLockConfirmation(bool defers);
  bool has_unconfirmed_locks() const;
  /// Has a quorum confirm them. Error: 40001, a deposed leader has granted one.
  runtime::Task<SqlStatus> ConfirmLocks();

  /// What a key holds; nullopt: nothing.
  runtime::Task<SqlResult<std::optional<std::string>>> Get(std::string key,
                                                           Snapshot* snapshot = nullptr);
  /// What each of the keys holds, asked for a thousand at a time. Requires: they are in one
  /// storage.
  runtime::Task<SqlResult<std::vector<std::optional<std::string>>>> GetMany(
      std::vector<std::string> keys, Snapshot* snapshot = nullptr);
  enum class Writer : std::uint8_t {
    kNone,
    kThisStatement,   ///< which includes its WITH queries
    kOtherStatement,  ///< a nested one, or a later one if the snapshot is a cursor's
  };
  /// Which statement of the transaction last wrote or removed the key after the snapshot was taken.
  /// It makes a request only if writes were flushed since then.
  runtime::Task<SqlResult<Writer>> WriterOf(std::string key, const Snapshot* snapshot);
  /// As OpenTransaction::FixSnapshot. Below serializable, the snapshot's first read does it
  /// otherwise.
  runtime::Task<SqlStatus> FixSnapshot(Snapshot* snapshot, node::SnapshotOptions options);
  /// As SnapshotOnDemand::kNearKey. Requires: it is at repeatable read.
  SqlStatus FixSnapshotNearFirstKey();
  /// As OpenTransaction has them. False: there is no such snapshot.
  runtime::Task<SqlResult<node::ExportedSnapshot>> ExportSnapshot(Snapshot* snapshot);
  runtime::Task<SqlResult<bool>> ImportSnapshot(node::ExportedSnapshot snapshot);
  /// The transaction itself, for who reads and writes keys that are not SQL's; until the statement
  /// goes on.
  runtime::Task<SqlResult<node::RangeTransaction*>> Lend();
  /// At read committed, new snapshots and reads without one see what is there now.
  SqlStatus BeginStatement();
  /// Whether Settle has anything to do.
  bool is_unsettled() const { return is_filling_ || HasOldWatches(); }
  /// To be awaited before a client's or a routine's statement takes a new snapshot.
  runtime::Task<SqlStatus> Settle();
  /// The read time is otherwise chosen by the first read.
  runtime::Task<SqlStatus> FixReadTime();

  /// The statement that begins was planned in `catalog`, which may be old: whether it is turns out
  /// with the first thing that is asked for, which fails then (kOldCatalog). Nothing is left of the
  /// statement, and it can begin anew.
  void Assume(CatalogPtr catalog);
  bool assumes() const { return assumed_ != nullptr; }
  /// Settles that at once. Requires: it assumes.
  runtime::Task<SqlStatus> LookUpCatalog();
  /// The committed catalog without a request, for a statement that begins; null: the reactor has no
  /// lease. Above read committed, a later read fails with 40001 if its time has another version.
  CatalogPtr TakeLeasedCatalog();
  bool has_leased_catalog() const { return leased_ != nullptr; }
  /// The committed catalog, which is then still current when Commit succeeds; null: the reactor has
  /// no lease. Schema changes wait for this transaction from now on, so Commit must follow at once.
  CatalogPtr CommitUnderLease();
  /// At serializable, before Commit: that fails if the catalog has changed. Error: 40001.
  runtime::Task<SqlStatus> KeepCatalogUntilCommit();
  /// Whether the transaction has committed itself to a version of the catalog.
  bool has_catalog() const { return has_catalog_ || (leased_ != nullptr && has_written_); }
  /// It has just read this catalog.
  void NoteCatalog(CatalogPtr catalog);
  /// The statement that begins goes by the catalog of the one before: what it writes, or does not,
  /// is right if the tables are still the same when the transaction is committed.
  void Trust() { trusts_ = statement_trusts_ = true; }
  bool trusts() const { return trusts_; }

  using Held = std::map<std::string, std::optional<std::string>>;
  /// Has nobody else write the keys, or lock them otherwise than `mode` allows, until it ends, and
  /// answers what they hold now. Those that others have locked are missing if `if_locked` is kSkip.
  /// Errors: 55P03, 40001, 54000.
  runtime::Task<SqlResult<Held>> Lock(std::vector<std::string> keys, txn::LockMode mode,
                                      txn::IfLocked if_locked, Instant deadline);
  /// How Lock treats rows and index entries. Other keys have a strict queue.
  txn::LockPolicy& lock_policy() { return lock_policy_; }
  /// As OpenTransaction::UnlockAbsent.
  void UnlockAbsent(const std::vector<std::string>& keys);
  WorkWatcher& watcher() { return watcher_; }
  /// It can only end, and without effect.
  void Abandon();
  txn::Isolation isolation() const { return isolation_; }
  clock::HybridTime as_of() const { return as_of_; }
  /// Whether it is to lock what it writes, until it has locked very much: then nobody makes it
  /// begin anew. At repeatable read that would not help: what others have written since is a
  /// conflict.
  bool locks_writes() const {
    if (locks_ >= kLocksMax || streams()) return false;
    return isolation_ == txn::Isolation::kReadCommitted ||
           (isolation_ == txn::Isolation::kSerializable && !alone_);
  }
  /// Whether the statement that begins is all there is: at serializable it is run again then if
  /// others were faster, which costs less than locks do.
  void StandAlone(bool alone) { alone_ = alone; }
  bool stands_alone() const { return alone_; }
  /// Whether some of its writes are in the shards already (node::LargeTransaction).
  bool streams() const { return streams_; }
  /// Whether the lock on a key is given up soon after the key is written, so that any number of
  /// keys can be locked and written.
  bool recycles_locks() const;
  /// A schema change is about to read all rows of a storage. Commit fails if another transaction
  /// has written there after the next read, as it does at serializable anyway.
  void WatchStorage(std::uint32_t storage);
  /// Whether it has locked the key so, or more, and knows what that holds.
  bool Knows(const std::string& key, txn::LockMode mode) const {
    const auto known = known_.find(key);
    return known != known_.end() && known->second.mode >= mode;
  }
  bool HasBegun(std::uint32_t storage) const { return own_.contains(storage); }
  /// Whether the key is in a storage that this transaction began, and so needs no lock.
  bool IsOwn(const std::string& key) const;

  // work_locks.cc: see locks/README.md.

  /// Table locks, and not the catalog's version, say whether a schema change concerns it.
  bool relies_on_table_locks = false;
  bool reads_catalog = false;  ///< with the request that is under way
  /// Commit fails if another transaction writes what later snapshots have read of the storage.
  void WatchReadsOf(std::uint32_t storage);
  void StopWatchingReads() { watched_reads_.clear(); }
  /// Commit fails if another transaction has written anywhere in it since then.
  void WatchStorageSince(std::uint32_t storage, clock::HybridTime since);
  /// They were filled after the present snapshots were taken, whose reads there fail with 40001.
  void NoteNewStorages(const std::vector<std::uint32_t>& storages);
  bool has_snapshots() const { return newest_snapshot_ != nullptr; }
  /// Returns the committed version, at any level. It stays so until the transaction ends.
  runtime::Task<SqlResult<std::uint64_t>> LockCatalogVersion(txn::LockMode mode);
  /// Finds out whether it has_outdated_catalog.
  runtime::Task<SqlStatus> ConfirmLeasedCatalog();
  /// Whether a schema change has committed between its leased catalog and its read time.
  bool has_outdated_catalog() const { return outdated_catalog_; }
  /// The catalog of its read time. Requires: that is fixed, and it has not changed the catalog.
  runtime::Task<SqlResult<CatalogPtr>> ReplaceOutdatedCatalog();

  // work_effects.cc: see service/relay/README.md.

  /// Begins them if there are none. Requires: the database has a relay.
  runtime::Task<SqlStatus> OpenEffects();
  /// The relay delivers it if the transaction commits. Requires: OpenEffects has succeeded.
  runtime::Task<SqlStatus> AddEffect(effects::Effect effect);
  /// Null: there are none.
  const std::shared_ptr<relay::EffectBuffer>& effects() const { return effects_; }

  // work_large.cc: for large UPDATEs and DELETEs.

  /// Whether it may go on at a weaker level: it stands alone, and has only read.
  bool CanWeaken() const;
  /// Forgets the last locked page. `isolation` is its own, or a weaker one if CanWeaken.
  void BeginLargeWrite(txn::Isolation isolation, const CatalogPtr& catalog);
  /// These three as LargeTransaction has them. The spans are deleted as `snapshot` sees them.
  bool UsePageLock(std::string_view key);
  bool CanDeleteSpans(const std::vector<txn::Span>& spans) const;
  runtime::Task<SqlResult<bool>> DeleteSpans(std::vector<txn::Span> spans, Snapshot* snapshot);

  /// Whether it has written the key. Requires: it is at repeatable read, and does not stream.
  bool HasWritten(const std::string& key) const { return wrote_.contains(key); }

  /// Rows of a table are about to be written as a catalog says.
  void NoteWriting(Oid table, const CatalogPtr& catalog) {
    if (written_.try_emplace(table, catalog).second) return written_order_.push_back(table);
    written_twice_.insert(table);
  }
  /// Whether NoteWriting has been called for the table more than once.
  bool HasWrittenTwice(Oid table) const { return written_twice_.contains(table); }
  const std::map<Oid, CatalogPtr>& written() const { return written_; }

  /// The storages of the vector indexes to which it has added pending records.
  std::set<std::uint32_t> vector_storages;
  /// Of the rows that it writes (run/row_version.h); 0: not drawn yet. Each savepoint has its own.
  std::uint32_t row_version = 0;

  struct Savepoint {
    std::uint64_t mark = 0;
    std::size_t depth = 0;  ///< the savepoints before it
    std::size_t begun = 0;
    std::size_t ended = 0;
    std::size_t written = 0;
    std::size_t wrote = 0;
    std::size_t watches = 0;
    std::uint64_t new_version = 0;
    std::uint32_t row_version = 0;
  };
  /// Takes constant time, and usually makes no request.
  runtime::Task<SqlResult<Savepoint>> Mark();
  /// What was written after it has not been.
  runtime::Task<SqlStatus> RollBackTo(Savepoint savepoint);
  void Release(Savepoint savepoint);
  /// How many savepoints exist.
  std::size_t savepoint_depth() const { return marked_storages_.size(); }

  /// To be awaited now and then by who writes much, while IsFull.
  bool IsFull() const;
  runtime::Task<SqlStatus> Flush();
  /// It begins to stream when it holds so many bytes of writes, if not before.
  void LimitBuffer(std::size_t bytes) { buffer_bytes_max_ = bytes; }

  // work_ingest.cc: see run/write/table_loader.h. All need Ranges::CanIngest.

  /// Whether it has begun the storage, and has written nothing there.
  bool IsUntouched(std::uint32_t storage) const;
  /// Whether the storage seems to have no committed keys. It is a guess, and not among its reads.
  runtime::Task<bool> LooksEmpty(std::uint32_t storage);
  /// Decides how the next write reaches the storage. True: as a portion.
  bool IngestsOutside(std::uint32_t storage);
  /// The statement that begins is followed by the commit, so the transaction is never prepared.
  void NoteSingleStatement() { single_statement_ = true; }
  /// Whether to stream for a statement that writes so much, and would lock so many of its keys.
  bool ShouldStream(std::uint64_t bytes, std::uint64_t keys, std::uint64_t locks) const;
  /// Writes sorted blocks (txn/sorted_block.h) with disjoint spans, in which it has not written.
  /// Returns the parts that shards have refused because something is in their spans.
  runtime::Task<SqlResult<std::vector<std::string>>> Ingest(std::uint32_t storage,
                                                            std::vector<std::string> blocks);

  /// A new storage for an object of this transaction's.
  runtime::Task<SqlResult<std::uint32_t>> BeginStorage(keyspace::Placement placement = {});
  /// What is in it goes when the transaction is committed, unless it has gone back to before this.
  SqlStatus EndStorage(std::uint32_t storage);
  /// The catalog will say nothing of a storage: a session's own table has it. So it stays noted as
  /// begun, and is swept when nobody says any more that it is wanted (Database::Keep).
  void KeepNoted(std::uint32_t storage) { own_tables_.insert(storage); }

  /// If it has written the catalog's version, it first revokes all leases on that. Errors: 40001;
  /// 40003: it may be committed.
  runtime::Task<SqlStatus> Commit();
  /// Instead of Commit: see node::TwoSteps. Errors: 42710, and those of Commit.
  runtime::Task<SqlStatus> Prepare(std::string name, std::string note);
  /// Whether it reads what others have prepared as it was before, as it does at first. Else it
  /// waits until that is decided.
  void PassPrepared(bool passes);
  /// When it took place; before the commit, the time at which it reads.
  clock::HybridTime at() const {
    return transaction_ == nullptr ? clock::HybridTime() : transaction_->at();
  }
  /// How often it has asked the keyspace for something, and waited for the answer.
  std::size_t rounds() const { return rounds_; }
  /// How many table rows and index entries shards have read for it, also those that they filtered
  /// out or aggregated. A row that a statement reads and then locks counts once.
  std::uint64_t rows_read() const { return rows_read_; }
  /// How many rows, index entries and partial aggregates they have sent of those.
  std::uint64_t rows_sent() const { return rows_sent_; }
  /// How many keys without a value they have stepped over.
  std::uint64_t keys_skipped() const {
    return skipped_earlier_ + (transaction_ == nullptr ? 0 : transaction_->keys_skipped());
  }
  bool has_written() const { return has_written_; }
  bool has_locked() const { return locks_ > 0; }
  /// How many locks it has been granted, repeated ones too.
  std::size_t lock_count() const { return locks_; }
  /// Null: it has not begun, or was abandoned.
  const node::OpenTransaction* transaction() const { return transaction_.get(); }
  /// The kind of request that is under way, and since when.
  WaitEvent wait() const { return wait_; }
  Instant wait_began() const { return wait_began_; }
  /// Its client has locked rows only for others to leave them as they are.
  void NoteShared(bool shares = true) { shares_rows_ = shares; }
  bool shares_rows() const { return shares_rows_; }

 private:
  friend class Snapshot;

  static constexpr Duration kRequestTimeout = 30s;
  static constexpr Duration kProbeTimeout = 1s;
  static constexpr Knob kKeysAtOnce{"sql.read_keys", 1000};
  static constexpr Knob kPortionKeys{"sql.portion_keys", 500, 4};
  static constexpr Knob kPortionBytes{"sql.portion_bytes", 512u << 10, 256};
  static constexpr std::size_t kLocksMax = 100'000;
  static constexpr Knob kKnownBytes{"sql.known_bytes", 1u << 20, 64};

  struct OwnStorage {
    std::size_t ordinal = 0;  ///< in `begun_`
    /// Snapshots with a lower serial number see no portions; 0: there are none.
    std::uint64_t filled_by = 0;
    clock::HybridTime portions_at{};  ///< when the last one was committed
    bool buffered = false;            ///< the transaction itself has written there
    bool written = false;             ///< in any way, at any level
  };
  struct Watch {
    txn::Span span;
    clock::HybridTime since{};  ///< 0: nothing was read yet
  };
  /// Makes the transaction read one storage as a snapshot does, until End.
  class Reading {
   public:
    Reading(Work& work, node::OpenTransaction* from, Snapshot* snapshot, std::uint32_t storage);
    Reading(const Reading&) = delete;
    Reading& operator=(const Reading&) = delete;
    ~Reading() { End(); }
    /// Returns the time at which it has read; 0: that was another transaction.
    clock::HybridTime End();

   private:
    Work& work_;
    bool is_main_;
    txn::ReadTime* time_ = nullptr;
  };
  /// Sets wait() while it lives.
  class Awaiting {
   public:
    Awaiting(Work& work, WaitEvent event) : work_(work), outer_(std::exchange(work.wait_, event)) {
      work.wait_began_ = work.database_.world().Now();
    }
    Awaiting(const Awaiting&) = delete;
    Awaiting& operator=(const Awaiting&) = delete;
    ~Awaiting() { work_.wait_ = outer_; }

   private:
    Work& work_;
    const WaitEvent outer_;
  };

  void CountDeadlock();
  SqlStatus Write(std::string key, std::optional<std::string> value,
                  std::optional<txn::Departure::Kind> departure = {},
                  std::string_view destination = {});
  SqlResult<node::OpenTransaction*> Open();
  /// Null: the transaction is not open, or the cluster has no large transactions.
  node::LargeTransaction* large() const { return transaction_ == nullptr ? nullptr : large_; }
  /// What a locked key holds, if the snapshot would read the same; else null.
  const std::optional<std::string>* KnownValue(const std::string& key,
                                               const Snapshot* snapshot) const;
  void ForgetWrittenFrom(std::size_t count);
  /// To be awaited after a read. `may_be_swept`: it may have missed rows. Error: 40001.
  runtime::Task<SqlStatus> CheckRead(std::uint32_t storage, clock::HybridTime read_at,
                                     bool may_be_swept);
  void Know(const std::string& key, const std::optional<std::string>& value, txn::LockMode mode,
            std::uint64_t since);
  /// Count rows of a table or an index; `storage` 0: they are neither.
  void CountRead(std::uint32_t storage, std::uint64_t read, std::uint64_t sent);
  void CountLocked(std::uint32_t storage);
  void AddToCounts(std::uint64_t read, std::uint64_t sent);

  // snapshot.cc
  /// Before a write: names its statement, and pins what the snapshots see.
  void BeginWrite(node::OpenTransaction& transaction);
  /// Snapshots keep the time that they have.
  void RenewReadTime(node::OpenTransaction& transaction);

  // work_storages.cc
  /// Null: it is not IsOwn.
  OwnStorage* FindOwn(std::uint32_t storage);
  /// Decides how the next write reaches the storage.
  bool TakesPortions(OwnStorage& own);
  void AddToPortion(std::string key, std::optional<std::string> value);
  runtime::Task<SqlStatus> FlushPortions();
  /// Commits the record by which the storage is swept if the transaction fails, as a portion.
  runtime::Task<SqlStatus> NoteStorage(std::uint32_t storage);
  /// Storages that have portions get no more.
  runtime::Task<SqlStatus> EndFilling();
  /// The transaction that reads a storage, which is another one if there are only portions. Null:
  /// the storage is empty.
  runtime::Task<SqlResult<node::OpenTransaction*>> ReaderOf(std::uint32_t storage,
                                                            const Snapshot* snapshot);
  void ForgetStoragesFrom(std::size_t ordinal);
  /// Before the commit: which storages stay noted.
  SqlStatus SettleStorages();

  // work_effects.cc: all require `effects_`.
  SqlResult<clock::HybridTime> ClockNow();
  SqlStatus WriteEffectChunk();
  SqlStatus WriteCommitRow();
  runtime::Task<SqlStatus> AdvancePastConsumed();
  void DropUnwrittenEffects();
  runtime::Task<SqlStatus> FlushEffects();
  void WakeRelay();

  // work_locks.cc
  void WatchRead(std::string begin, std::string end, const Snapshot* snapshot,
                 clock::HybridTime read_at);
  void WatchPage(txn::ScanPart part, const std::string& next, const Snapshot* snapshot,
                 clock::HybridTime read_at);
  SqlStatus CheckNotNewer(std::uint32_t storage, const Snapshot* snapshot) const;
  runtime::Task<SqlResult<std::optional<std::string>>> ReadCatalogKey(std::string key);

  // work_catalog.cc
  /// Whether the catalog is as it was assumed: by its version, which LookUpCatalog reads.
  SqlStatus JudgeCatalog(const std::optional<std::string>& version);
  /// Error 40001: the storage may have been swept before the read.
  runtime::Task<SqlStatus> CheckNotRetired(std::uint32_t storage, clock::HybridTime read_at);
  /// Whether the read time has moved to where the lease does not vouch for the catalog.
  bool MustReadLeasedVersion();
  runtime::Task<SqlStatus> ReadLeasedVersion();
  void StartWatches(clock::HybridTime read_at);
  bool HasOldWatches() const;
  runtime::Task<SqlStatus> RenewWatches();
  runtime::Task<SqlStatus> PrepareSchemaChange();
  void GuardCommit(node::OpenTransaction& transaction);

  Database& database_;
  txn::Isolation isolation_;
  WorkWatcher watcher_{*this};
  txn::LockPolicy lock_policy_{.queue = txn::Lock::BEHIND_READY};
  std::unique_ptr<node::OpenTransaction> transaction_;
  std::unique_ptr<node::OpenTransaction> reader_;  // of own storages: sees every portion
  Snapshot* newest_snapshot_ = nullptr;
  std::uint64_t snapshots_ = 0;  // the last serial number
  std::uint64_t writer_ = 0;     // that of the last write
  std::uint64_t newest_writer_ = 0;
  std::map<std::uint32_t, OwnStorage> own_;
  std::vector<std::uint32_t> begun_;          // the same in order
  std::vector<std::size_t> marked_storages_;  // for each savepoint, how many there were
  std::uint64_t filling_from_ = 0;            // the lowest `filled_by` that still gets portions
  bool is_filling_ = false;
  std::set<std::uint32_t> noted_;           // those with a committed portion
  std::set<std::uint32_t> ingested_;        // of those: it has had blocks since it was noted
  std::vector<std::uint32_t> rolled_back_;  // of those: a savepoint has taken them back
  std::set<std::uint32_t> own_tables_;      // that stay noted
  std::vector<std::uint32_t> ended_;
  std::map<std::string, std::optional<std::string>> pending_;
  std::size_t pending_bytes_ = 0;
  runtime::Reservation pending_memory_;
  bool pending_pressed_ = false;  // the node is short of memory, so the portion ends early
  std::optional<runtime::MemoryAccount> account_;
  node::LargeTransaction* large_ = nullptr;  // transaction_, as that
  std::size_t buffer_bytes_max_ = SIZE_MAX;
  bool streams_ = false;
  std::size_t locks_ = 0;
  std::size_t rounds_ = 0;
  std::uint64_t rows_read_ = 0;
  std::uint64_t skipped_earlier_ = 0;  // for transactions that it has dropped
  std::uint64_t rows_sent_ = 0;
  Counter* read_metric_ = nullptr;  // both null until the first row
  Counter* sent_metric_ = nullptr;
  // By storage: rows that the statement was sent and has not locked. Their keys are not kept.
  std::vector<std::pair<std::uint32_t, std::uint64_t>> unlocked_rows_;
  struct Known {
    std::optional<std::string> value;
    txn::LockMode mode;
    std::uint64_t serial;  ///< the newest snapshot's, when it was locked or written
    std::uint64_t since;   ///< as of txn::LockedKey
  };
  FingerMap<Known> known_;  // of what is locked: nobody else changes it
  std::size_t known_bytes_ = 0;
  std::size_t untraced_rows_ = 0;
  std::shared_ptr<txn::TrackedRows> tracked_;
  std::shared_ptr<relay::EffectBuffer> effects_;
  std::map<Oid, CatalogPtr> written_;
  std::vector<Oid> written_order_;
  std::set<Oid> written_twice_;
  std::set<std::string> wrote_;                               // at repeatable read
  std::vector<std::set<std::string>::iterator> wrote_order_;  // since the first savepoint
  CatalogPtr assumed_;              // null: nothing is, or it was looked up
  std::size_t written_before_ = 0;  // that was assumed
  CatalogPtr leased_;  // above read committed: the catalog, unless its version was read
  std::optional<CatalogLease::Commit> lease_commit_;
  std::uint64_t new_version_ = 0;  // of the catalog, which it has written
  std::vector<Watch> watches_;
  struct WatchedReads {
    std::uint64_t after_snapshot = 0;  ///< a serial number
    bool whole = false;                ///< a watch covers all of the storage
  };
  std::map<std::uint32_t, WatchedReads> watched_reads_;
  std::map<std::uint32_t, std::uint64_t> new_storages_;  // with the last snapshot before each
  bool outdated_catalog_ = false;
  // At read committed: the newest catalog seen, the read time for which it is recent enough, and
  // the storages that only the catalogs before it had.
  CatalogPtr newest_catalog_;
  clock::HybridTime catalog_at_;
  std::set<std::uint32_t> retired_;
  std::map<std::uint32_t, clock::HybridTime> unretired_at_;  // when some of those were still in use
  WaitEvent wait_ = WaitEvent::kNone;
  Instant wait_began_{};
  bool has_catalog_ = false;
  bool trusts_ = false;
  bool statement_trusts_ = false;
  bool alone_ = false;
  bool single_statement_ = false;
  bool has_written_ = false;
  bool shares_rows_ = false;
  bool passes_ = true;
  bool over_ = false;
  bool committed_ = false;
  const clock::HybridTime as_of_;
};

}  // namespace coterie::sql
