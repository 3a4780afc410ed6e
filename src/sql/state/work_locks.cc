// What keeps a transaction right if one of its table locks is lost (locks/README.md).
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {
/// Beyond so many spans, whole storages are watched.
constexpr Knob kWatchedSpansMax("sql.watched_spans", 10'000);
}  // namespace

void Work::WatchReadsOf(std::uint32_t storage) {
  if (isolation_ == txn::Isolation::kSerializable || COT_SQL_MUTANT(kWritersSlipPast)) return;
  watched_reads_.try_emplace(storage, WatchedReads{.after_snapshot = snapshots_});
}

void Work::WatchStorageSince(std::uint32_t storage, clock::HybridTime since) {
  if (COT_SQL_MUTANT(kWritersSlipPast)) return;
  Watch& watch = watches_.emplace_back(Watch{.span = {}, .since = since});
  watch.span.set_begin(StorageKey(storage));
  watch.span.set_end(PrefixEnd(watch.span.begin()));
}

void Work::WatchRead(std::string begin, std::string end, const Snapshot* snapshot,
                     clock::HybridTime read_at) {
  const std::uint32_t storage = StorageOf(begin);
  const auto found = watched_reads_.find(storage);
  if (found == watched_reads_.end() || read_at == clock::HybridTime() || begin >= end) return;
  WatchedReads& reads = found->second;
  if (reads.whole || (snapshot != nullptr && snapshot->serial_ <= reads.after_snapshot)) return;
  StartWatches(read_at);
  if (!watches_.empty() && watches_.back().since == read_at && watches_.back().span.end() == begin)
    return watches_.back().span.set_end(std::move(end));
  reads.whole = watches_.size() >= kWatchedSpansMax.value();
  if (reads.whole) return WatchStorageSince(storage, read_at);
  Watch& watch = watches_.emplace_back(Watch{.span = {}, .since = read_at});
  watch.span.set_begin(std::move(begin));
  watch.span.set_end(std::move(end));
}

void Work::WatchPage(txn::ScanPart part, const std::string& next, const Snapshot* snapshot,
                     clock::HybridTime read_at) {
  if (!next.empty()) (part.reverse ? part.begin : part.end) = next;
  WatchRead(std::move(part.begin), std::move(part.end), snapshot, read_at);
}

void Work::NoteNewStorages(const std::vector<std::uint32_t>& storages) {
  for (const std::uint32_t storage : storages) new_storages_.try_emplace(storage, snapshots_);
}

SqlStatus Work::CheckNotNewer(std::uint32_t storage, const Snapshot* snapshot) const {
  const auto found = new_storages_.find(storage);
  if (found == new_storages_.end()) return {};
  if (isolation_ == txn::Isolation::kReadCommitted &&
      (snapshot == nullptr || snapshot->serial_ > found->second)) {
    return {};
  }
  return TableHasChanged();
}

Task<SqlResult<std::uint64_t>> Work::LockCatalogVersion(txn::LockMode mode) {
  if (assumed_ != nullptr) COT_CO_TRY(co_await LookUpCatalog());
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  if (relies_on_table_locks) leased_.reset();
  // At repeatable read, a lock on a key that has changed since the snapshot would fail otherwise.
  transaction->SetReadView({.is_private = relies_on_table_locks});
  std::vector<std::string> key(1, VersionKey());
  const SqlResult<Held> held = co_await Lock(std::move(key), mode, txn::IfLocked::kWait,
                                             database_.world().Now() + kRequestTimeout);
  if (transaction_ != nullptr) transaction_->SetReadView({});
  COT_CO_TRY(held);
  catalog::Version version;
  if (!version.ParseFromString(held->begin()->second.value_or("")))
    co_return Refuse("XX001", "the catalog cannot be read");
  co_return version.number();
}

Task<SqlResult<std::optional<std::string>>> Work::ReadCatalogKey(std::string key) {
  COT_CO_ASSIGN(node::OpenTransaction* const from, Open());
  ++rounds_;
  const ScopedAssign reads(reads_catalog, true);
  const Reading reading(*this, from, nullptr, /*storage=*/0);
  auto found = co_await from->Get(std::move(key));
  if (!found) co_return std::unexpected(ErrorOf(found.error()));
  co_return std::move(*found);
}

Task<SqlStatus> Work::ConfirmLeasedCatalog() {
  if (at() == clock::HybridTime() || !MustReadLeasedVersion()) co_return SqlStatus();
  co_return co_await ReadLeasedVersion();
}

Task<SqlResult<CatalogPtr>> Work::ReplaceOutdatedCatalog() {
  COT_CO_ASSIGN(CatalogPtr catalog, co_await database_.CatalogOf(this));
  outdated_catalog_ = false;
  newest_catalog_.reset();
  retired_.clear();
  co_return catalog;
}

}  // namespace coterie::sql
