#include "sql/state/locks/schema_locks.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <utility>

#include "sql/mutants.h"
#include "sql/state/locks/lock_owner.h"
#include "sql/state/past_reads.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// With a newer catalog, such a transaction would read old rows by privileges of a later time.
bool ReadsHistory(const SessionState& session) {
  if (PastReadTime(session) != clock::HybridTime()) return true;
  const Settings& settings = session.settings;
  return settings.frequent().may_read_past &&
         (!settings.Get("coterie.as_of").empty() ||
          (settings.Get("coterie.max_staleness") != "0" && settings.IsOn("transaction_read_only")));
}

}  // namespace

SchemaLocks::SchemaLocks(SessionState& session)
    : session_(session),
      manager_(session.database.lock_manager()),
      owner_(std::make_shared<LockOwner>(manager_)),
      base_(session.database.catalog()) {
  session_.schema_locks = this;
}

SchemaLocks::~SchemaLocks() {
  owner_->Truncate(0);
  session_.schema_locks = nullptr;
}

const LockList& SchemaLocks::held() const { return owner_->held(); }
bool SchemaLocks::holds_strong() const { return owner_->holds_strong(); }
bool SchemaLocks::is_behind() const { return manager_.catalog_version() > base_->version(); }
bool SchemaLocks::is_releasing() const { return !owner_->is_published(); }
Task<void> SchemaLocks::AwaitRelease() { return owner_->AwaitPublished(); }

// -- taking locks ------------------------------------------------------------------------

bool SchemaLocks::IsNeeded(const LockRequest& lock) const {
  if (owner_->Holds(lock)) return false;
  if (lock.tag.kind > LockTag::Kind::kEntry) return true;
  if (lock.tag.kind == LockTag::Kind::kRelation && lock.oid() >= kFirstTemporaryOid) return false;
  if (COT_SQL_MUTANT(kNoTableLocks) && lock.tag.kind == LockTag::Kind::kRelation) return false;
  if (!lock.is_strong()) return !ReadsHistory(session_);
  // No other session sees what this transaction has created.
  if (!HasCatalogEntry(*base_, lock.oid())) return false;
  return !owner_->Holds({.tag = lock.tag, .mode = TableLockMode::kAccessExclusive});
}

bool SchemaLocks::IsStale() const {
  return is_behind() || now_.releases.value_or(manager_.releases()) != manager_.releases();
}

bool SchemaLocks::may_be_contended() const { return manager_.has_strong_requests() || is_behind(); }

bool SchemaLocks::IsContended(const LockRequest& lock) const {
  if (!IsNeeded(lock)) return false;
  if (owner_->MustWaitFor(lock)) return true;
  if (!is_behind()) return false;
  const Catalog& known = *session_.database.catalog();
  return known.version() < manager_.catalog_version() ||
         manager_.ChangeBetween(*base_, known)->ConflictsWith(lock);
}

bool SchemaLocks::TryTake(std::span<const LockRequest> locks) {
  for (const LockRequest& lock : locks) {
    if (!IsNeeded(lock)) continue;
    if (lock.is_strong() || !owner_->TryTakeWeak(lock)) return false;
    now_.must_catch_up = now_.must_catch_up || IsStale();
  }
  return !now_.must_catch_up;
}

Task<SqlResult<bool>> SchemaLocks::Take(LockList locks, bool waits) {
  using enum LockOwner::Waiting;
  const std::uint64_t waits_before = owner_->waits();
  LockList strong;
  std::set<LockRequest> listed;
  for (const LockRequest& lock : locks) {
    if (!IsNeeded(lock)) continue;
    now_.must_catch_up = true;
    if (lock.is_strong()) {
      if (listed.insert(lock).second) strong.push_back(lock);
    } else if (!owner_->TryTakeWeak(lock)) {
      if (!waits) co_return false;
      COT_CO_TRY(co_await owner_->AwaitWeak(&session_, lock));
    }
  }
  SqlResult<bool> taken = true;
  if (!strong.empty()) {
    auto taking = waits && yields
                      ? TakeYielding(std::move(strong))
                      : owner_->TakeStrong(&session_, std::move(strong), waits ? kInQueue : kNever);
    taken = co_await std::move(taking);
  }
  now_.waited = now_.waited || owner_->waits() != waits_before;
  co_return taken;
}

// It must not block the users of one table for as long as it waits for those of another. So it
// first outwaits the present users of each table alone.
Task<SqlResult<bool>> SchemaLocks::TakeYielding(LockList strong) {
  using enum LockOwner::Waiting;
  LockList blocking;
  std::ranges::copy_if(strong, std::back_inserter(blocking), &LockRequest::excludes_writers);
  std::erase_if(strong, std::mem_fn(&LockRequest::excludes_writers));
  COT_CO_ASSIGN(const bool taken,
                co_await owner_->TakeStrong(&session_, std::move(strong), kInQueue));
  if (!taken) co_return false;
  for (std::size_t i = 1; i < blocking.size(); ++i) {
    LockList one(1, blocking[i]);
    COT_CO_TRY(co_await owner_->TakeStrong(&session_, std::move(one), kYielding));
    owner_->Truncate(held().size() - 1);
  }
  co_return co_await owner_->TakeStrong(&session_, std::move(blocking), kYielding);
}

Task<SqlStatus> SchemaLocks::TakeTogether(LockList locks) {
  while (!TryTake(locks)) {
    const auto busy =
        std::ranges::find_if(locks, [this](const LockRequest& lock) { return IsNeeded(lock); });
    if (busy == locks.end()) break;
    ReleaseUnused();
    LockList one(1, *busy);
    COT_CO_TRY(co_await Take(std::move(one)));
  }
  co_return SqlStatus();
}

void SchemaLocks::ReleaseUnused() {
  if (defining) return;
  std::size_t keep = held().size();
  while (keep > now_.used && !held()[keep - 1].is_strong()) --keep;
  Release(keep);
}

void SchemaLocks::Use(Work* work) {
  if (now_.must_catch_up) return;
  if (!defining) now_.used = held().size();
  if (work == nullptr) return;
  if (now_.watched == 0) work->StopWatchingReads();
  // Writers that came between a snapshot and the lock have not passed the lock.
  const std::size_t end =
      work->isolation() == txn::Isolation::kReadCommitted ? held().size() : now_.before_snapshot;
  for (; now_.watched < end; ++now_.watched) {
    const LockRequest& lock = held()[now_.watched];
    const TablePtr table = lock.excludes_writers() ? base_->Find(lock.oid()) : nullptr;
    if (table == nullptr || !table->is_table()) continue;
    for (const std::uint32_t storage : table->Storages()) work->WatchReadsOf(storage);
  }
}

void SchemaLocks::BeginUse(Work* work) {
  now_.used_before = now_.used;
  Use(work);
}

void SchemaLocks::RetractUse() { now_.used = std::min(now_.used, now_.used_before); }

bool SchemaLocks::TryUse(Work* work, std::span<const LockRequest> locks) {
  if (!TryTake(locks)) return false;
  Use(work);
  return true;
}

Task<SqlResult<bool>> SchemaLocks::TakeAndUse(Work* work, LockList locks) {
  if (TryUse(work, locks)) co_return false;
  if (work->assumes()) COT_CO_TRY(co_await work->LookUpCatalog());
  COT_CO_TRY(co_await Take(std::move(locks)));
  COT_CO_ASSIGN(const bool changed, co_await CatchUp(work, /*between_statements=*/false));
  Use(work);
  co_return changed;
}

Task<SqlStatus> SchemaLocks::UseUnchanged(Work* work, LockList locks) {
  COT_CO_ASSIGN(const bool changed, co_await TakeAndUse(work, std::move(locks)));
  if (changed) co_return TableHasChanged();
  co_return SqlStatus();
}

// -- following the catalog ---------------------------------------------------------------

void SchemaLocks::NoteNewWork() {
  now_.before_snapshot = held().size();
  now_.watched = 0;
  NoteNewReadTime();
}

void SchemaLocks::NoteNewReadTime() { now_.releases = manager_.releases(); }

bool SchemaLocks::ReadsOldDefinitions(const Work* work) const {
  if (work == nullptr || work->at() == clock::HybridTime() || session_.catalog_changed || defining)
    return false;
  if (work->isolation() != txn::Isolation::kSerializable)
    return work->isolation() == txn::Isolation::kSnapshot;
  return work->relies_on_table_locks && !work->has_written() && !work->has_locked() &&
         session_.settings.IsOn("transaction_read_only");
}

Task<SqlResult<bool>> SchemaLocks::AdoptSnapshotCatalog(Work* work) {
  if (!ReadsOldDefinitions(work) || now_.passed_snapshot) co_return false;
  COT_CO_TRY(co_await work->ConfirmLeasedCatalog());
  if (!work->has_outdated_catalog()) co_return false;
  COT_CO_ASSIGN(CatalogPtr catalog, co_await work->ReplaceOutdatedCatalog());
  const bool outdated = IsOutdatedBy(*catalog);
  Adopt(work, std::move(catalog));
  co_return outdated;
}

bool SchemaLocks::HasLostLock(const Work* work, const CatalogChange& change) const {
  if (COT_SQL_MUTANT(kTablesChange)) return false;
  const bool reads_old = ReadsOldDefinitions(work);
  const auto is_lost = [&](const LockRequest& lock) {
    return !(reads_old && lock.mode == TableLockMode::kAccessShare) && change.ConflictsWith(lock);
  };
  if (std::ranges::any_of(std::span(held()).first(now_.used), is_lost)) return true;
  // This covers any write for which no lock was asked.
  return work != nullptr && std::ranges::any_of(work->written(), [&](const auto& table) {
           const LockRequest lock = RelationLock(table.first, TableLockMode::kRowExclusive);
           const TablePtr written = table.second->Find(table.first);
           return owner_->ModesOn(lock.tag) <= BitOfMode(TableLockMode::kAccessShare) &&
                  written != nullptr && !written->is_partitioned() && change.ConflictsWith(lock);
         });
}

void SchemaLocks::Adopt(Work* work, CatalogPtr shared) {
  const bool is_newer = shared->version() > base_->version();
  if (defining || (!is_newer && (now_.passed_snapshot || session_.catalog_changed ||
                                 !now_.new_storages.empty())))
    return;
  const bool has_past = now_.used > 0 || session_.catalog_changed || now_.passed_snapshot ||
                        (work != nullptr && work->has_snapshots());
  if (is_newer && has_past) {
    const std::shared_ptr<const CatalogChange> change = manager_.ChangeBetween(*base_, *shared);
    now_.lost = now_.lost || HasLostLock(work, *change);
    if (now_.lost) return;
    if (work != nullptr &&
        (now_.passed_snapshot || work->isolation() == txn::Isolation::kReadCommitted)) {
      work->NoteNewStorages(change->new_storages);
      if (now_.passed_snapshot || work->has_snapshots())
        now_.new_storages.insert(change->new_storages.begin(), change->new_storages.end());
    }
    if (session_.catalog_changed)
      session_.catalog = session_.catalog->Rebased(*shared, change->entries);
  }
  if (!session_.catalog_changed) session_.catalog = session_.WithTemporary(shared);
  // Plans that avoid an index belong to a catalog that ends with the transaction.
  if (!now_.new_storages.empty()) session_.catalog = std::make_shared<Catalog>(*session_.catalog);
  base_ = std::move(shared);
}

bool SchemaLocks::IsTooNew(const Table& table, const catalog::Index& index) const {
  return now_.new_storages.contains(index.storage()) &&
         !now_.new_storages.contains(table.stored.storage());
}

Task<SqlResult<CatalogPtr>> SchemaLocks::Newest() {
  Database& database = session_.database;
  const std::uint64_t known = database.catalog()->version();
  // A holder whose lock has expired may have committed without saying so.
  if (!std::exchange(now_.waited, false) && known != 0 && known >= manager_.catalog_version())
    co_return database.catalog();
  co_return co_await database.LatestCatalog(&session_);
}

bool SchemaLocks::IsOutdatedBy(const Catalog& newest) {
  if (newest.version() <= base_->version() || now_.used == held().size()) return false;
  const std::shared_ptr<const CatalogChange> change = manager_.ChangeBetween(*base_, newest);
  return std::ranges::any_of(std::span(held()).subspan(now_.used),
                             [&](const LockRequest& lock) { return change->ConflictsWith(lock); });
}

Task<SqlResult<bool>> SchemaLocks::CatchUp(Work* work, bool between_statements) {
  if (ReadsHistory(session_)) {
    now_.must_catch_up = false;
    co_return false;
  }
  NoteNewReadTime();
  COT_CO_ASSIGN(const bool was_outdated, co_await AdoptSnapshotCatalog(work));
  COT_CO_ASSIGN(const CatalogPtr newest, co_await Newest());
  const bool renews = work != nullptr && work->isolation() == txn::Isolation::kReadCommitted;
  if (renews) COT_CO_TRY(work->BeginStatement());
  bool outdated = work != nullptr && IsOutdatedBy(*newest);
  if (outdated && defining) co_return TableHasChanged();  // the schema change starts over
  if (work != nullptr && !renews && !defining && newest->version() > base_->version()) {
    const std::shared_ptr<const CatalogChange> change = manager_.ChangeBetween(*base_, *newest);
    const bool reads_old = ReadsOldDefinitions(work);
    outdated = std::ranges::any_of(std::span(held()).subspan(now_.used), [&](LockRequest lock) {
      // A reader keeps the definitions of its snapshot, which has no rows in newer storages.
      // Policies are an exception, since they take effect at once.
      if (lock.mode == TableLockMode::kAccessShare) {
        return change->ConflictsWith(lock) &&
               (!reads_old || HasNewPolicies(session_, *newest, lock.oid()));
      }
      // A writer also has to know of attached partitions.
      if (lock.mode == TableLockMode::kRowExclusive && newest->HasChildren(lock.oid()))
        lock.mode = TableLockMode::kShareUpdateExclusive;
      return change->ConflictsWith(lock);
    });
  }
  if (outdated && !renews && work->at() != clock::HybridTime()) now_.passed_snapshot = true;
  if (work == nullptr || outdated || (renews && between_statements)) {
    if (renews) work->NoteCatalog(newest);
    Adopt(work, newest);
  }
  COT_CO_TRY(Check());
  now_.must_catch_up = false;
  co_return outdated || was_outdated;
}

SqlStatus SchemaLocks::Check() const {
  if (now_.lost) return TableHasChanged();
  return {};
}

// -- releasing locks ---------------------------------------------------------------------

SchemaLocks::Savepoint SchemaLocks::Mark() const { return {.locks = held().size(), .base = base_}; }

void SchemaLocks::RollBackTo(const Savepoint& savepoint) {
  Release(savepoint.locks);
  base_ = savepoint.base;
}

void SchemaLocks::Release(std::size_t keep) {
  keep = std::min(std::max(keep, pinned), held().size());
  const bool unwatches =
      std::ranges::any_of(std::span(held()).subspan(keep), &LockRequest::excludes_writers);
  owner_->Truncate(keep);
  now_.used = std::min(now_.used, keep);
  if (now_.explicit_at > keep) now_.explicit_at.reset();
  now_.before_snapshot = std::min(now_.before_snapshot, keep);
  now_.watched = unwatches ? 0 : std::min(now_.watched, keep);
  std::erase_if(now_.discarded, [keep](const Discarded& one) { return one.locks > keep; });
}

void SchemaLocks::EndTransaction() {
  Release(0);
  now_ = {};
}

}  // namespace coterie::sql
