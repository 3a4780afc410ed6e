// Snapshots, and Work's part in them.
#include "sql/state/snapshot.h"

#include <algorithm>
#include <utility>

#include "sql/mutants.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

void Snapshot::Link(Work& work, Snapshot* older) {
  work_ = &work;
  older_ = older;
  newer_ = older == nullptr ? nullptr : std::exchange(older->newer_, this);
  (newer_ == nullptr ? work.newest_snapshot_ : newer_->older_) = this;
}

void Snapshot::Take(Work& work) {
  Release();
  Link(work, work.newest_snapshot_);
  serial_ = ++work.snapshots_;
}

void Snapshot::Share(const Snapshot& other) {
  if (work_ == nullptr || work_ != other.work_ || &other == this) return;
  Work& work = *work_;
  Release();
  Link(work, other.newer_ == nullptr ? work.newest_snapshot_ : other.newer_->older_);
  serial_ = other.serial_;
  before_ = other.before_;
  time_ = other.time_;
  several_writers_ = other.several_writers_;
  if (before_ != 0 && work.transaction_ != nullptr) work.transaction_->Pin(before_);
}

void Snapshot::Release() {
  if (work_ == nullptr) return;
  if (before_ != 0 && work_->transaction_ != nullptr) work_->transaction_->Unpin(before_);
  (newer_ == nullptr ? work_->newest_snapshot_ : newer_->older_) = older_;
  if (older_ != nullptr) older_->newer_ = newer_;
  work_ = nullptr;
  older_ = newer_ = nullptr;
  before_ = 0;
  time_.reset();
  several_writers_ = false;
  needs_fixed_time_ = true;
}

bool Snapshot::has_other_writers() const {
  return several_writers_ || (work_ != nullptr && work_->newest_writer_ > serial_);
}

void Work::BeginWrite(node::OpenTransaction& transaction) {
  Snapshot* snapshot = newest_snapshot_;
  const std::uint64_t writer = snapshot == nullptr ? ++snapshots_ : snapshot->serial_;
  if (writer != writer_) {
    writer_ = writer;
    newest_writer_ = std::max(newest_writer_, writer);
    transaction.SetWriter(writer);
  }
  for (std::uint64_t pin = 0; snapshot != nullptr && snapshot->before_ == 0;
       snapshot = snapshot->older_) {
    snapshot->before_ = pin = transaction.Pin(pin);
  }
}

// A snapshot that has not read yet goes on sharing the transaction's time. So it never reads later
// than a statement that is nested in it.
void Work::RenewReadTime(node::OpenTransaction& transaction) {
  if (isolation_ != txn::Isolation::kReadCommitted || as_of_ != clock::HybridTime()) return;
  Snapshot* const newest = newest_snapshot_;
  if (newest != nullptr && !newest->time_ && transaction.at() != clock::HybridTime() &&
      !COT_SQL_MUTANT(kOuterReadsLater)) {
    transaction.SwapReadTime(newest->time_.emplace());
    for (Snapshot* one = newest->older_; one != nullptr && !one->time_; one = one->older_)
      one->time_ = newest->time_;
  }
  transaction.BeginStatement();
}

Work::Reading::Reading(Work& work, node::OpenTransaction* from, Snapshot* snapshot,
                       std::uint32_t storage)
    : work_(work), is_main_(from == work.transaction_.get()) {
  if (!is_main_) return;
  const OwnStorage* const own = work.FindOwn(storage);
  const bool is_private = own != nullptr || (work.reads_catalog && work.relies_on_table_locks);
  from->SetReadView(
      {.before = snapshot == nullptr ? 0 : snapshot->before_, .is_private = is_private});
  // The portions of a storage may have been committed after the snapshot's time.
  if (snapshot != nullptr && snapshot->time_ && (own == nullptr || own->filled_by == 0)) {
    time_ = &*snapshot->time_;
    from->SwapReadTime(*time_);
  }
  if (work.isolation_ == txn::Isolation::kReadCommitted && own == nullptr && snapshot != nullptr &&
      snapshot->needs_fixed_time_) {
    from->SetSnapshotOnDemand(node::SnapshotOnDemand::kYes);
  }
}

clock::HybridTime Work::Reading::End() {
  if (!std::exchange(is_main_, false) || work_.transaction_ == nullptr) return {};
  node::OpenTransaction& transaction = *work_.transaction_;
  const clock::HybridTime at = transaction.at();
  if (work_.isolation_ == txn::Isolation::kReadCommitted)
    transaction.SetSnapshotOnDemand(node::SnapshotOnDemand::kNo);
  transaction.SetReadView({});
  if (time_ != nullptr) transaction.SwapReadTime(*time_);
  return at;
}

Task<SqlStatus> Work::FixSnapshot(Snapshot* snapshot, node::SnapshotOptions options) {
  if (as_of_ != clock::HybridTime()) co_return SqlStatus();
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const bool is_partial = !options.near.empty();
  const Awaiting awaiting(*this, WaitEvent::kShardRead);
  Reading reading(*this, transaction, snapshot, /*storage=*/0);
  const Status fixed = co_await transaction->FixSnapshot(std::move(options));
  reading.End();
  if (!fixed) co_return std::unexpected(ErrorOf(fixed.error()));
  if (!is_partial || isolation_ != txn::Isolation::kReadCommitted || snapshot->time_)
    co_return SqlStatus();
  // Other reads may be of other placements, so only the present snapshots keep the fixed time.
  transaction->SwapReadTime(snapshot->time_.emplace());
  txn::ReadTime movable = *snapshot->time_;
  for (Snapshot* one = snapshot->older_; one != nullptr && !one->time_; one = one->older_)
    one->time_ = movable;
  movable.fixed.reset();
  transaction->SwapReadTime(movable);
  co_return SqlStatus();
}

SqlStatus Work::FixSnapshotNearFirstKey() {
  COT_ASSIGN(node::OpenTransaction* const transaction, Open());
  transaction->SetSnapshotOnDemand(node::SnapshotOnDemand::kNearKey);
  return {};
}

Task<SqlResult<node::ExportedSnapshot>> Work::ExportSnapshot(Snapshot* snapshot) {
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const Reading reading(*this, transaction, snapshot->work_ == this ? snapshot : nullptr,
                        /*storage=*/0);
  const Result<node::ExportedSnapshot> exported = co_await transaction->ExportSnapshot();
  if (!exported) co_return std::unexpected(ErrorOf(exported.error()));
  co_return *exported;
}

Task<SqlResult<bool>> Work::ImportSnapshot(node::ExportedSnapshot snapshot) {
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const Status imported = co_await transaction->ImportSnapshot(snapshot);
  if (imported || imported.error().code == ErrorCode::kInvalidArgument)
    co_return imported.has_value();
  co_return std::unexpected(ErrorOf(imported.error()));
}

Task<SqlResult<Work::Writer>> Work::WriterOf(std::string key, const Snapshot* snapshot) {
  if (snapshot->work_ != this || snapshot->before_ == 0) co_return Writer::kNone;
  COT_CO_ASSIGN(node::OpenTransaction* const transaction, Open());
  const auto writer = co_await transaction->WriterOf(std::move(key), snapshot->before_);
  if (!writer) co_return std::unexpected(ErrorOf(writer.error()));
  if (*writer == 0) co_return Writer::kNone;
  co_return *writer == snapshot->serial_ ? Writer::kThisStatement : Writer::kOtherStatement;
}

}  // namespace coterie::sql
