// What lets schema changes run side by side: their OIDs, and their commit on top of each other.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "sql/catalog/publications.h"
#include "sql/state/catalog_reader.h"
#include "sql/state/locks/lock_owner.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/prepared.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

ActionSet NewlyLoggedActions(const Catalog& then, const Catalog& now, Oid oid) {
  return LoggedActionsOf(now, oid) & ~LoggedActionsOf(then, oid);
}

/// The change log must have all of a transaction's changes that are published. `latest`: the
/// committed catalog. `left`: that with the transaction's own definitions.
SqlStatus CheckChangeLog(const Work& work, const Catalog& latest, const Catalog& left) {
  for (const auto& [oid, then] : work.written()) {
    if (then.get() == &left || NewlyLoggedActions(*then, left, oid) == 0) continue;
    const bool missed = NewlyLoggedActions(*then, latest, oid) != 0;
    if (missed && latest.version() > then->version()) return TableHasChanged();
    // As in PostgreSQL, changes from before the transaction has published a table are not sent.
    const TablePtr then_table = then->Find(oid);
    if (!missed && (then_table == nullptr || !IsPublished(*then, then_table))) continue;
    return Refuse("0A000", fmt::format("cannot change the rows of table \"{}\" and then the "
                                       "actions that are published for it in one transaction",
                                       left.Find(oid)->name()));
  }
  return {};
}

}  // namespace

Oid SchemaLocks::NextOid() {
  // A statement may need more OIDs than are reserved, so none above them may be in the catalog.
  const Oid unused = session_.database.catalog()->next_oid();
  if (now_.next_oid >= unused && owner_->Holds(ExclusiveLock(LockTag::Kind::kOid, now_.next_oid)))
    return now_.next_oid;
  return std::max({kFirstUserOid, now_.oids_end, manager_.LastReservedOid() + 1, unused});
}

Task<SqlStatus> SchemaLocks::ReserveOids(Work* work, Oid count) {
  for (;;) {
    const Oid first = NextOid();
    LockList locks;
    for (Oid oid = first; oid < first + count; ++oid) {
      const LockRequest lock = ExclusiveLock(LockTag::Kind::kOid, oid);
      if (!owner_->Holds(lock)) locks.push_back(lock);
    }
    if (locks.empty()) co_return SqlStatus();
    // The next statements then need no update of their own.
    for (Oid oid = first + count; oid < first + (2 * count); ++oid)
      locks.push_back(ExclusiveLock(LockTag::Kind::kOid, oid));
    COT_CO_ASSIGN(const bool taken, co_await Take(std::move(locks)));
    COT_CO_TRY(co_await CatchUp(work, /*between_statements=*/true));
    const bool unused = session_.database.catalog()->next_oid() <= first;
    now_.next_oid = taken && unused ? first : 0;
    if (now_.next_oid != 0) co_return SqlStatus();
    COT_CO_TRY(co_await session_.Rest());
  }
}

void SchemaLocks::NoteOids(Oid end) {
  now_.next_oid = end;
  now_.oids_end = std::max(now_.oids_end, end);
}

void SchemaLocks::NoteDiscarded(std::uint32_t storage, clock::HybridTime since) {
  now_.discarded.push_back({.locks = held().size(), .storage = storage, .since = since});
}

// PREPARE TRANSACTION gives up its table locks. It locks the catalog's version, so none is missed.
Task<SqlStatus> SchemaLocks::CheckPreparedWriters() {
  if (std::ranges::none_of(held(), &LockRequest::excludes_writers) &&
      !HasPublications(*session_.catalog)) {
    co_return SqlStatus();
  }
  Work reader(session_.database, txn::Isolation::kReadCommitted);
  COT_CO_ASSIGN(const auto prepared, co_await ListPrepared(&reader, nullptr));
  for (const LockRequest& lock : held()) {
    const TablePtr table = lock.excludes_writers() ? base_->Find(lock.oid()) : nullptr;
    if (table != nullptr) COT_CO_TRY(CheckNotPrepared(*table, prepared));
  }
  if (prepared.empty()) co_return SqlStatus();
  for (const auto& [oid, table] : base_->tables()) {
    if (NewlyLoggedActions(*base_, *session_.catalog, oid) != 0)
      COT_CO_TRY(CheckNotPrepared(*table, prepared));
  }
  co_return SqlStatus();
}

Task<SqlStatus> SchemaLocks::WriteNextVersion(Work* work, CatalogPtr latest) {
  const Oid next_oid = std::max(latest->next_oid(), now_.oids_end);
  Adopt(work, std::move(latest));
  COT_CO_TRY(Check());
  COT_CO_TRY(CheckChangeLog(*work, *base_, *session_.catalog));
  COT_CO_TRY(co_await CheckPreparedWriters());
  const auto next = std::make_shared<Catalog>(*session_.catalog);
  next->SetNextOid(next_oid);
  session_.catalog = next;
  COT_CO_TRY(work->BeginStatement());
  co_return WriteCatalogVersion(*next, *work);
}

Task<SqlStatus> SchemaLocks::PrepareCommit(Work* work, bool may_lease) {
  COT_CO_TRY(Check());
  // Its reads at a snapshot from before a lock cannot be guarded, since earlier writers may follow.
  if (work->isolation() == txn::Isolation::kSnapshot && work->at() != clock::HybridTime()) {
    for (const LockRequest& lock : std::span(held()).subspan(now_.before_snapshot)) {
      const TablePtr table = lock.excludes_writers() ? base_->Find(lock.oid()) : nullptr;
      if (table != nullptr && table->is_table()) NoteDiscarded(table->stored.storage(), work->at());
    }
  }
  if (!now_.discarded.empty()) {
    // Looking for writes takes as long as reading the tables, so it needs a reason.
    owner_->Renew();
    co_await owner_->AwaitPublished();
    for (const Discarded& one : now_.discarded) {
      if (owner_->in_doubt()) work->WatchStorageSince(one.storage, one.since);
    }
  }
  work->relies_on_table_locks = true;  // also if it began as a lone statement
  const bool defines = session_.catalog_changed;
  CatalogPtr latest = may_lease && !defines ? work->CommitUnderLease() : nullptr;
  if (latest == nullptr) {
    const txn::LockMode mode = defines ? txn::LockMode::kExclusive : txn::LockMode::kShared;
    COT_CO_ASSIGN(const std::uint64_t version, co_await work->LockCatalogVersion(mode));
    latest = version == base_->version() ? base_ : session_.database.catalog();
    if (latest->version() != version) {
      COT_CO_ASSIGN(latest, co_await session_.database.LatestCatalog());
    }
    if (latest->version() != version || version < base_->version()) co_return TableHasChanged();
  }
  if (defines) co_return co_await WriteNextVersion(work, std::move(latest));
  COT_CO_TRY(CheckChangeLog(*work, *latest, *latest));
  if (latest->version() != base_->version() &&
      HasLostLock(work, *manager_.ChangeBetween(*base_, *latest))) {
    co_return TableHasChanged();
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
