// How a transaction makes sure that the catalog it goes by is the right one, and how it commits a
// new one.
#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/tablespaces.h"
#include "sql/mutants.h"
#include "sql/state/unused_tablespaces.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Well within the history that shards keep.
constexpr Knob kWatchRenewalMs("sql.watch_renewal_ms", 60'000);

txn::Span SpanOfKeyPrefix(std::string prefix) {
  txn::Span span;
  span.set_end(PrefixEnd(prefix));
  span.set_begin(std::move(prefix));
  return span;
}

}  // namespace

std::unexpected<SqlError> TableHasChanged() {
  return Refuse("40001", "could not serialize access due to a concurrent change of a table");
}

// -- without a lease ---------------------------------------------------------------------

void Work::Assume(CatalogPtr catalog) {
  assumed_ = std::move(catalog);
  leased_.reset();
  written_before_ = written_order_.size();
}

Task<SqlStatus> Work::LookUpCatalog() {
  COT_CO_ASSIGN(node::OpenTransaction* const from, Open());
  ++rounds_;
  const auto version = co_await from->Get(VersionKey());
  if (!version) co_return std::unexpected(ErrorOf(version.error()));
  co_return JudgeCatalog(*version);
}

SqlStatus Work::JudgeCatalog(const std::optional<std::string>& found) {
  const CatalogPtr assumed = std::exchange(assumed_, nullptr);
  has_catalog_ = true;
  catalog::Version version;
  const bool sound = version.ParseFromString(found.value_or(""));
  const bool same = version.number() == assumed->version() || COT_SQL_MUTANT(kOldCatalog);
  if (sound && same) {
    NoteCatalog(assumed);
    return {};
  }
  ForgetWrittenFrom(written_before_);
  return Refuse(kOldCatalog, "the catalog has changed");
}

void Work::NoteCatalog(CatalogPtr catalog) {
  has_catalog_ = true;
  leased_.reset();
  // Otherwise its read time stays at this catalog, or it fails when that time moves past another.
  const bool may_pass = isolation_ == txn::Isolation::kReadCommitted || outdated_catalog_ ||
                        (isolation_ == txn::Isolation::kSerializable && relies_on_table_locks);
  if (!may_pass) return;
  catalog_at_ = std::max(catalog_at_, at());
  if (newest_catalog_ != nullptr) {
    if (catalog->version() <= newest_catalog_->version()) return;
    const std::vector<TableChanged> changes = catalog->TablesChangedSince(*newest_catalog_);
    for (const auto& [was, is] : changes) {
      if (was != nullptr && was->is_table() && !was->is_temporary())
        retired_.merge(was->Storages());
    }
    for (const auto& [was, is] : changes) {
      if (is == nullptr) continue;
      for (const std::uint32_t storage : is->Storages()) retired_.erase(storage);
    }
  }
  newest_catalog_ = std::move(catalog);
}

// At read committed the read time can pass that of the plan's catalog: when a statement first
// reaches another shard, or when other statements run while a cursor is open.
Task<SqlStatus> Work::CheckNotRetired(std::uint32_t storage, clock::HybridTime read_at) {
  if (newest_catalog_ == nullptr || storage == 0) co_return SqlStatus();
  const auto is_checked_at_commit = [storage](const auto& written) {
    const TablePtr table = written.second->Find(written.first);
    return table != nullptr && table->Storages().contains(storage);
  };
  if (read_at > catalog_at_ &&
      !(statement_trusts_ && std::ranges::any_of(written_, is_checked_at_commit))) {
    CatalogPtr catalog = database_.lease().Use();
    if (catalog == nullptr) {
      ++rounds_;
      COT_CO_ASSIGN(catalog, co_await database_.LatestCatalog());
    }
    catalog_at_ = read_at;
    NoteCatalog(std::move(catalog));
  }
  if (!retired_.contains(storage)) co_return SqlStatus();
  if (!relies_on_table_locks) co_return TableHasChanged();
  // A cursor may read a materialized view as it was before a concurrent refresh.
  if (read_at <= unretired_at_[storage]) co_return SqlStatus();
  Work past(database_, txn::Isolation::kSerializable, read_at);
  const SqlResult<CatalogPtr> then = co_await database_.CatalogOf(&past);
  if (!then || (*then)->TableOfStorage(storage) == nullptr) co_return TableHasChanged();
  unretired_at_[storage] = read_at;
  co_return SqlStatus();
}

// -- with a lease ------------------------------------------------------------------------

CatalogPtr Work::TakeLeasedCatalog() {
  // A read time that is fixed already may be before the leased version.
  if (as_of_ != clock::HybridTime() || !Open() || at() != clock::HybridTime()) return nullptr;
  CatalogPtr catalog = database_.lease().Use();
  if (catalog == nullptr) return nullptr;
  if (isolation_ == txn::Isolation::kReadCommitted) {
    NoteCatalog(catalog);
  } else {
    leased_ = catalog;
  }
  return catalog;
}

bool Work::MustReadLeasedVersion() {
  // A schema change checks the version when it commits.
  if (leased_ == nullptr || new_version_ != 0 || at() == catalog_at_) return false;
  if (!database_.lease().Covers(leased_->version(), at())) return true;
  catalog_at_ = at();
  has_catalog_ = true;
  return false;
}

// From here on it is as if there had been no lease.
Task<SqlStatus> Work::ReadLeasedVersion() {
  COT_CO_ASSIGN(const std::optional<std::string> found, co_await ReadCatalogKey(VersionKey()));
  const CatalogPtr leased = std::exchange(leased_, nullptr);
  catalog::Version version;
  outdated_catalog_ =
      !version.ParseFromString(found.value_or("")) || version.number() != leased->version();
  NoteCatalog(leased);
  if (outdated_catalog_) catalog_at_ = {};
  if (!outdated_catalog_ || relies_on_table_locks) co_return SqlStatus();
  Abandon();
  co_return TableHasChanged();
}

CatalogPtr Work::CommitUnderLease() {
  if (streams_) return nullptr;  // its commit takes long
  CatalogPtr catalog = database_.lease().Use();
  if (catalog != nullptr) lease_commit_.emplace(database_.lease());
  return catalog;
}

Task<SqlStatus> Work::KeepCatalogUntilCommit() {
  if (leased_ == nullptr) co_return SqlStatus();
  const CatalogPtr now = CommitUnderLease();
  if (now == nullptr) co_return co_await ReadLeasedVersion();
  if (now->version() != leased_->version()) co_return TableHasChanged();
  co_return SqlStatus();
}

Task<SqlStatus> Work::FixReadTime() {
  if (assumed_ != nullptr) co_return co_await LookUpCatalog();
  COT_CO_TRY(Open());
  if (at() != clock::HybridTime()) co_return SqlStatus();
  // Any key will do, and that of a placed table may save a wide-area round trip.
  std::string key = VersionKey();
  for (const auto& [oid, catalog] : written_) {
    const TablePtr table = catalog->Find(oid);
    if (table != nullptr && table->stored.storage() >= kFirstTablespaceStorage) key = table->prefix;
  }
  COT_CO_TRY(co_await ReadCatalogKey(std::move(key)));
  co_return SqlStatus();
}

// -- schema changes ----------------------------------------------------------------------

void Work::WatchStorage(std::uint32_t storage) {
  if (isolation_ == txn::Isolation::kSerializable || storage == 0 || HasBegun(storage)) return;
  if (COT_SQL_MUTANT(kWritersSlipPast)) return;
  // There it reads after it has locked the table, and WatchReadsOf covers those reads.
  if (relies_on_table_locks && isolation_ == txn::Isolation::kReadCommitted) return;
  // The schema change has looked for prepared transactions, whose rows would come after it.
  if (watches_.empty() && !relies_on_table_locks)
    watches_.push_back({.span = SpanOfKeyPrefix(PreparedKey("").substr(0, 2))});
  txn::Span span = SpanOfKeyPrefix(StorageKey(storage));
  const auto is_same = [&span](const Watch& one) {
    return one.span.begin() == span.begin() && one.span.end() == span.end();
  };
  if (std::ranges::none_of(watches_, is_same)) watches_.push_back({.span = std::move(span)});
}

void Work::StartWatches(clock::HybridTime read_at) {
  for (auto one = watches_.rbegin(); one != watches_.rend() && one->since == clock::HybridTime();
       ++one) {
    one->since = read_at;
  }
}

bool Work::HasOldWatches() const {
  if (watches_.empty() || isolation_ != txn::Isolation::kReadCommitted) return false;
  const auto now_ms =
      static_cast<std::uint64_t>(database_.world().WallNow().earliest_ns / 1'000'000);
  const clock::HybridTime since = watches_.front().since;
  return since != clock::HybridTime() &&
         clock::PhysicalMs(since) + kWatchRenewalMs.value() < now_ms;
}

// The commit compares the spans with what they were, which shards remember for minutes only.
Task<SqlStatus> Work::RenewWatches() {
  COT_CO_TRY(BeginStatement());
  COT_CO_TRY(co_await FixReadTime());
  for (Watch& watch : watches_) {
    if (watch.since == clock::HybridTime()) continue;
    COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
    std::vector<txn::Span> spans(1, watch.span);
    const auto same = co_await transaction->SameSince(std::move(spans), watch.since);
    if (!same) co_return std::unexpected(ErrorOf(same.error()));
    if (!*same) co_return Refuse("40001", "could not serialize access due to concurrent update");
    watch.since = std::max(watch.since, at());
  }
  co_return SqlStatus();
}

Task<SqlStatus> Work::PrepareSchemaChange() {
  // It stands in line with the commits of those who only write, and keeps leases from being taken.
  COT_CO_TRY(co_await LockCatalogVersion(txn::LockMode::kExclusive));
  COT_CO_TRY(co_await CheckTablespacesKept(&database_, begun_));
  COT_CO_ASSIGN(const std::vector<std::string> silent,
                co_await RevokeCatalogLeases(&database_, new_version_));
  if (!silent.empty()) COT_CO_TRY(BeginStatement());
  // Those nodes have no lease any more, so the next schema change need not wait for them.
  for (const std::string& key : silent) COT_CO_TRY(Remove(key));
  co_return SqlStatus();
}

void Work::GuardCommit(node::OpenTransaction& transaction) {
  for (const Watch& watch : watches_) {
    if (watch.since != clock::HybridTime()) transaction.Guard(watch.span, watch.since);
  }
  if (!lease_commit_) return;
  txn::Span version;
  version.set_begin(VersionKey());
  version.set_end(VersionKey() + '\0');
  transaction.Guard(std::move(version), lease_commit_->end());
  lease_commit_->Start();
}

}  // namespace coterie::sql
