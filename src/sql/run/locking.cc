#include "sql/run/locking.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/plan/by_key.h"
#include "sql/run/large_rows.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_locks.h"
#include "sql/run/row_version.h"
#include "sql/run/scan/scan_counts.h"
#include "sql/run/step_cursors.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

SqlStatus ReadRow(const Table& table, std::string_view stored, std::span<Datum> out) {
  COT_ASSIGN(const std::size_t had, DecodeValues(table.types, stored, out));
  for (std::size_t i = had; i < out.size(); ++i) out[i] = table.missing[i];
  return {};
}

namespace {

class LockCursor final : public Cursor {
 public:
  LockCursor(const LockRows& plan, Execution& x, const Frame& frame)
      : plan_(plan), x_(x), frame_(frame), by_key_(FoundByKey(plan)) {
    if (by_key_ == nullptr || x.profile != nullptr) inner_ = OpenPlan(*plan.inner, x, frame);
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (ended_) co_return Batch();
    // Rows that were found before the transaction stopped locking still have to come.
    const bool locks = !plan_.words.empty() || at_ < found_.size() ||
                       (x_.work.locks_rows() && x_.locking_scan != plan_.inner.get());
    if (!locks || COT_SQL_MUTANT(kNoRowLocks)) co_return co_await Inner().Next(want);
    if (!std::exchange(begun_, true) && LocksByKey()) COT_CO_TRY(co_await LockByKey());
    if (ended_) co_return std::move(found_);
    for (;;) {
      if (at_ == found_.size()) {
        COT_CO_ASSIGN(found_, co_await Inner().Next(want));
        at_ = 0;
        if (found_.empty()) co_return Batch();
      }
      const std::size_t end = std::min(found_.size(), at_ + want);
      Batch rows(std::make_move_iterator(found_.begin() + static_cast<std::ptrdiff_t>(at_)),
                 std::make_move_iterator(found_.begin() + static_cast<std::ptrdiff_t>(end)));
      at_ = end;
      COT_CO_TRY(co_await LockAndRecheck(&rows));
      if (!rows.empty()) co_return rows;
    }
  }

 private:
  Cursor& Inner() {
    if (inner_ == nullptr) inner_ = OpenPlan(*plan_.inner, x_, frame_);
    return *inner_;
  }

  /// Whether the lock can stand for the read. At read committed it takes the row that is there when
  /// it arrives, so no other part of the statement may depend on the snapshot.
  bool LocksByKey() const {
    if (inner_ != nullptr || !x_.work.locks_rows() || plan_.targets.front().tree != nullptr ||
        x_.snapshot.has_other_writers() || x_.snapshot.has_later_writes()) {
      return false;
    }
    return plan_.is_only_read || x_.work.isolation() != txn::Isolation::kReadCommitted;
  }

  Task<SqlStatus> LockByKey() {
    std::optional<std::string> key = KeyFoundBy(*by_key_, x_, frame_);
    if (!key) co_return SqlStatus();
    const RowLockTarget& target = plan_.targets.front();
    RowLock lock{.was_read = false};
    lock.origin.set_key(std::move(*key));
    if (x_.work.isolation() == txn::Isolation::kSnapshot) {
      lock.origin.set_at(x_.work.ReadTimeOf(x_.snapshot));
      if (lock.origin.at() == 0) co_return SqlStatus();  // the scan fixes the snapshot
    }
    COT_CO_TRY(co_await FollowAndLock(&x_, &target, {&lock, 1}));
    ended_ = true;
    bool wanted = lock.stored.has_value();
    CountScan(x_.session, *by_key_, /*scans=*/1, /*records=*/wanted ? 1 : 0);
    if (wanted && IsLargeRow(*lock.stored)) {
      COT_CO_ASSIGN(wanted, co_await LoadLargeRow(&x_, &*lock.stored));
    }
    if (!wanted) co_return SqlStatus();
    Row row = *frame_.row;
    COT_CO_TRY(ReadRow(*target.table, *lock.stored,
                       std::span(row).subspan(static_cast<std::size_t>(target.places.first),
                                              static_cast<std::size_t>(target.places.count))));
    row[static_cast<std::size_t>(target.key_place)] =
        Datum::Text(lock.origin.key().substr(target.table->prefix.size()));
    if (target.version_place >= 0) {
      COT_CO_ASSIGN(row[static_cast<std::size_t>(target.version_place)],
                    VersionOfRow(*target.table, *lock.stored));
    }
    if (lock.has_moved) {
      COT_CO_ASSIGN(wanted, co_await RecheckRow(&x_, &plan_, frame_.outer, &row));
    }
    if (wanted) found_.push_back(std::move(row));
    co_return SqlStatus();
  }

  /// A join is evaluated again only when all of its locked rows are the latest ones.
  Task<SqlStatus> LockAndRecheck(Batch* rows) {
    std::vector<LatestRow> states(rows->size(), LatestRow::kSame);
    for (const RowLockTarget& target : plan_.targets)
      COT_CO_TRY(co_await Lock(&target, rows, states));
    Batch kept;
    for (std::size_t i = 0; i < rows->size(); ++i) {
      bool wanted = states[i] == LatestRow::kSame;
      if (states[i] == LatestRow::kChanged) {
        COT_CO_ASSIGN(wanted, co_await RecheckRow(&x_, &plan_, frame_.outer, &(*rows)[i]));
      }
      if (wanted) kept.push_back(std::move((*rows)[i]));
    }
    *rows = std::move(kept);
    co_return SqlStatus();
  }

  Task<SqlStatus> Lock(const RowLockTarget* target, Batch* rows, std::span<LatestRow> states) {
    std::vector<Row*> wanted;
    for (std::size_t i = 0; i < rows->size(); ++i) {
      if (states[i] != LatestRow::kGone) wanted.push_back(&(*rows)[i]);
    }
    COT_CO_ASSIGN(std::vector<RowLock> locks, co_await LockFoundRows(&x_, target, wanted));
    if (!plan_.words.empty() && target->mode <= txn::LockMode::kShared) x_.work.NoteShared();
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      LatestRow& state = states[static_cast<std::size_t>(wanted[i] - rows->data())];
      if (locks[i].is_held && x_.snapshot.has_later_writes()) {
        COT_CO_ASSIGN(const Work::Writer writer,
                      co_await x_.work.WriterOf(locks[i].origin.key(), &x_.snapshot));
        // FOR UPDATE skips a row that its own transaction has changed since. A write decides
        // itself.
        if (writer != Work::Writer::kNone && !plan_.words.empty()) state = LatestRow::kGone;
        if (writer != Work::Writer::kNone) continue;
      }
      COT_CO_ASSIGN(const LatestRow latest,
                    co_await TakeLatestRow(&x_, target, &locks[i], wanted[i]));
      if (latest != LatestRow::kSame) state = latest;
    }
    co_return SqlStatus();
  }

  const LockRows& plan_;
  Execution& x_;
  const Frame frame_;
  const TableScan* const by_key_;  // null unless FoundByKey
  std::unique_ptr<Cursor> inner_;  // null as long as LockByKey may make it needless
  bool begun_ = false;
  bool ended_ = false;  // by LockByKey
  Batch found_;
  std::size_t at_ = 0;  // the first of them that is not locked yet
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const LockRows& plan, Execution& x, const Frame& frame) {
  return std::make_unique<LockCursor>(plan, x, frame);
}

}  // namespace coterie::sql
