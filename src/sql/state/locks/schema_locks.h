#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "clock/hybrid.h"
#include "runtime/task.h"
#include "sql/state/locks/statement_locks.h"

namespace coterie::sql {

class LockManager;
class LockOwner;
class Work;
struct CatalogChange;
struct SessionState;

/// The table locks of a session's transaction, and the committed catalog that they keep valid
/// (README.md). A lock is taken, the session catches up with the catalog, and then the lock is
/// *used*. A later change of the catalog that conflicts with a used lock shows that it was lost.
class SchemaLocks {
 public:
  /// The session outlives it.
  explicit SchemaLocks(SessionState& session);
  SchemaLocks(const SchemaLocks&) = delete;
  SchemaLocks& operator=(const SchemaLocks&) = delete;
  ~SchemaLocks();

  const LockList& held() const;
  bool holds_strong() const;
  /// LOCK TABLE has just taken a strong lock.
  void NoteExplicit() { now_.explicit_at = now_.explicit_at.value_or(held().size()); }
  bool holds_explicit() const { return now_.explicit_at.has_value(); }

  /// False: it has the lock, or no other session can conflict with it.
  bool IsNeeded(const LockRequest& lock) const;
  /// Takes the weak locks that are free. True: it has all, and need not catch up.
  bool TryTake(std::span<const LockRequest> locks);
  /// False: a lock is not free, and `waits` is false or it is on an OID. Errors: 55P03, 57014,
  /// 40P01, 53200.
  runtime::Task<SqlResult<bool>> Take(LockList locks, bool waits = true);
  /// The same for the weak locks of a statement that has not begun. It holds none of them while it
  /// waits, so their order causes no deadlock with a migration.
  runtime::Task<SqlStatus> TakeTogether(LockList locks);
  /// Releases the weak locks that no statement has used yet.
  void ReleaseUnused();
  /// Whether some session holds or wants a strong lock, or the session's catalog is out of date.
  bool may_be_contended() const;
  /// Whether a request for the weak lock would have to wait, or to catch up.
  bool IsContended(const LockRequest& lock) const;
  /// The transaction relies on all its locks from now on. `work` may be null.
  void Use(Work* work);
  /// The same for a client's statement, which may have assumed its catalog.
  void BeginUse(Work* work);
  /// That statement has done nothing, and starts over.
  void RetractUse();
  /// TryTake and Use, for a statement that is running.
  bool TryUse(Work* work, std::span<const LockRequest> locks);
  /// Take, CatchUp and Use. True: one of the relations has changed. Errors: theirs.
  runtime::Task<SqlResult<bool>> TakeAndUse(Work* work, LockList locks);
  /// The same where the statement cannot go on after such a change. Error: 40001.
  runtime::Task<SqlStatus> UseUnchanged(Work* work, LockList locks);

  /// The committed catalog from which the session's is derived.
  const CatalogPtr& base() const { return base_; }
  bool is_behind() const;
  /// A new Work is about to choose its snapshot.
  void NoteNewWork();
  /// A statement is about to choose its read time.
  void NoteNewReadTime();
  /// Makes a committed catalog the session's, together with its own changes. `work` may be null.
  void Adopt(Work* work, CatalogPtr shared);
  /// The newest committed catalog that the reactor has heard of. Usually it makes no request.
  runtime::Task<SqlResult<CatalogPtr>> Newest();
  /// Whether the changes up to `newest` conflict with a lock that is not used yet.
  bool IsOutdatedBy(const Catalog& newest);
  /// Sees what the earlier holders of its locks have committed. It adopts the newest catalog if it
  /// IsOutdatedBy that, which it returns, or at read committed if it is `between_statements`.
  /// `work` null: there is no snapshot to keep. Error: 40001.
  runtime::Task<SqlResult<bool>> CatchUp(Work* work, bool between_statements);
  /// Whether the index was built after one of the transaction's snapshots, so that no plan may use
  /// it.
  bool IsTooNew(const Table& table, const catalog::Index& index) const;
  /// Error: 40001, a lock was lost.
  SqlStatus Check() const;

  struct Savepoint {
    std::size_t locks = 0;
    CatalogPtr base{};
  };
  Savepoint Mark() const;
  void RollBackTo(const Savepoint& savepoint);
  /// Releases all locks but the first `keep`.
  void Release(std::size_t keep);
  /// Requires: the database knows the catalog that the transaction has committed.
  void EndTransaction();
  /// Whether other reactors have yet to hear of a release.
  bool is_releasing() const;
  runtime::Task<void> AwaitRelease();

  // schema_commit.cc

  /// The first OID for a schema change that begins now.
  Oid NextOid();
  /// Locks so many from NextOid on. Errors: as TakeAndUse.
  runtime::Task<SqlStatus> ReserveOids(Work* work, Oid count);
  /// The transaction has given out OIDs below `end`.
  void NoteOids(Oid end);
  /// It has dropped or truncated a table, whose writers it has excluded since then.
  void NoteDiscarded(std::uint32_t storage, clock::HybridTime since);
  /// Makes the commit fail if a lock was lost and that matters, and writes the catalog's next
  /// version if the transaction has changed it. The commit must follow. Errors: 40001, 55006.
  runtime::Task<SqlStatus> PrepareCommit(Work* work, bool may_lease);

  /// A Definer is running. It has a copy of the catalog, so no other one is adopted meanwhile.
  bool defining = false;
  bool yields = false;     ///< see LockOwner::Waiting::kYielding
  std::size_t pinned = 0;  ///< so many locks outlast the transaction

 private:
  bool IsStale() const;
  runtime::Task<SqlResult<bool>> TakeYielding(LockList strong);
  /// Whether it may go on reading tables as they were at its snapshot.
  bool ReadsOldDefinitions(const Work* work) const;
  /// Adopts the catalog of such a snapshot, if the leased one was older. Returns IsOutdatedBy it.
  runtime::Task<SqlResult<bool>> AdoptSnapshotCatalog(Work* work);
  bool HasLostLock(const Work* work, const CatalogChange& change) const;
  runtime::Task<SqlStatus> CheckPreparedWriters();
  runtime::Task<SqlStatus> WriteNextVersion(Work* work, CatalogPtr latest);

  SessionState& session_;
  LockManager& manager_;
  const std::shared_ptr<LockOwner> owner_;
  CatalogPtr base_;

  struct Discarded {
    std::size_t locks;  ///< that it held then
    std::uint32_t storage;
    clock::HybridTime since;
  };
  /// The counts are of locks, from the first on.
  struct OfTransaction {
    std::size_t used = 0;
    std::size_t used_before = 0;              ///< the client's statement
    std::size_t watched = 0;                  ///< the Work knows their storages
    std::size_t before_snapshot = 0;          ///< taken before the Work began
    std::optional<std::uint64_t> releases{};  ///< the manager's, before the read time
    bool must_catch_up = false;
    bool waited = false;
    bool passed_snapshot = false;  ///< `base_` is newer than the transaction's snapshot
    bool lost = false;
    Oid next_oid = 0;
    Oid oids_end = 0;  ///< of those that it has given out
    std::vector<Discarded> discarded{};
    std::set<std::uint32_t> new_storages{};    ///< than some snapshot
    std::optional<std::size_t> explicit_at{};  ///< after the first strong LOCK TABLE
  };
  OfTransaction now_;
};

}  // namespace coterie::sql
