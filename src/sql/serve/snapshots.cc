// When a statement fixes its snapshot, and SET TRANSACTION SNAPSHOT (README.md, "Snapshots").
#include <fmt/format.h>

#include <utility>

#include "sql/mutants.h"
#include "sql/replication/lsn.h"
#include "sql/replication/slots.h"
#include "sql/run/scan/statement_snapshot.h"
#include "sql/serve/portal.h"
#include "sql/serve/sql_session.h"
#include "sql/state/past_reads.h"
#include "sql/state/snapshot_id.h"

namespace coterie::sql {

using runtime::Task;

Task<SqlStatus> StatementPortal::FixSnapshot(bool as_cursor) {
  static const PlanReads unknown_reads{.anything = true};
  static const PlanReads no_reads;
  if (COT_SQL_MUTANT(kSnapshotAtFirstRead)) co_return SqlStatus();
  Execution& x = *execution_;
  const PlanReads* reads = variant_ != nullptr      ? &variant_->reads
                           : statement_->has_plan() ? &unknown_reads
                                                    : &no_reads;
  const txn::Isolation isolation = x.work.isolation();
  // Such a plan reads on after any pause of its client, so its old versions must be kept.
  const bool reads_on = variant_ != nullptr && variant_->starts_early &&
                        (as_cursor || (!nested_ && !session_.is_alone()));
  as_cursor = as_cursor || reads_on;
  node::SnapshotOptions options{.lasting = true};
  if (isolation == txn::Isolation::kReadCommitted || (x.work.stands_alone() && !nested_)) {
    // The statements of a stable function share one snapshot.
    if (nested_ && nested_->read_only && !reads->empty()) reads = &unknown_reads;
    // Even an immutable function or an aggregate's may read tables after the plan's single read.
    if (reads->empty() || (!as_cursor && !statement_->calls_routines))
      co_return co_await FixStatementSnapshot(reads, &x);
    options = {.lasting = reads_on || (as_cursor && x.session.depth == 0),
               .near = PlacedKeyOf(*reads, x)};
  } else if (isolation == txn::Isolation::kSerializable &&
             !x.session.settings.IsOn("transaction_read_only")) {
    // It has fewer conflicts if its time can move, and it checks all of its reads when it does.
    if (as_cursor && !reads->empty()) co_return co_await x.work.FixReadTime();
    co_return SqlStatus();
  }
  // A writer must be ready for 40001 anyway, so it need not wait for other data centers.
  if (isolation == txn::Isolation::kSnapshot && x.work.at() == clock::HybridTime() &&
      (statement_->writes || statement_->locks) && x.session.database.host.has_tablespaces()) {
    if (reads->empty()) co_return x.work.FixSnapshotNearFirstKey();
    options.near = PlacedKeyOf(*reads, x);
  }
  co_return co_await x.work.FixSnapshot(&x.snapshot, std::move(options));
}

Task<SqlStatus> SqlSession::ImportSnapshot(std::string identifier) {
  if (is_alone()) {
    state_.Notice("WARNING", {.state = "25P01",
                              .message = "SET TRANSACTION can only be used in transaction blocks"});
  }
  if (!is_untouched() || has_savepoints() || state_.depth > 0)
    co_return Refuse("25001", "SET TRANSACTION SNAPSHOT must be called before any query");
  const txn::Isolation isolation = IsolationOf(state_.settings.Get("transaction_isolation"));
  if (isolation == txn::Isolation::kReadCommitted) {
    co_return Refuse("0A000",
                     "a snapshot-importing transaction must have isolation level SERIALIZABLE or "
                     "REPEATABLE READ");
  }
  const std::optional<SnapshotId> id = ParseSnapshotId(identifier);
  if (id && isolation == txn::Isolation::kSerializable) {
    if (!id->serializable) {
      co_return Refuse("0A000",
                       "a serializable transaction cannot import a snapshot from a "
                       "non-serializable transaction");
    }
    if (id->read_only && !state_.settings.IsOn("transaction_read_only")) {
      co_return Refuse("0A000",
                       "a non-read-only serializable transaction cannot import a snapshot from a "
                       "read-only transaction");
    }
  }
  // That of a replication slot has no exporter. It is a time whose history the slot holds.
  bool imported = id && id->snapshot.node == NodeId() && id->snapshot.transaction == 0;
  if (imported) {
    const Lsn lsn = LsnOfMs(clock::PhysicalMs(id->snapshot.at));
    co_await AwaitLsn(&state_.database.world(), lsn);
    const std::string time = ToText(type_oid::kTimestamptz, Datum(TimestampOfLsn(lsn)), {});
    COT_CO_TRY(state_.settings.Set("coterie.as_of", time, /*local=*/true));
  }
  COT_CO_ASSIGN(const clock::HybridTime as_of, AsOf());
  COT_CO_TRY(co_await PreparePastRead(&state_, as_of));
  std::unique_ptr<Work> work = NewWork(isolation, as_of);
  if (id && !imported) {
    COT_CO_ASSIGN(imported, co_await work->ImportSnapshot(id->snapshot));
  }
  if (!imported)
    co_return Refuse("22023", fmt::format("invalid snapshot identifier: \"{}\"", identifier));
  schema_locks_.NoteNewWork();
  COT_CO_TRY(co_await SeeCatalog(work.get()));
  if (work_ == nullptr && transaction_ == Transaction::kIdle) NoteBegin();
  work_ = std::move(work);
  untouched_ = planned_ = has_old_snapshot_ = false;
  co_return SqlStatus();
}

}  // namespace coterie::sql
