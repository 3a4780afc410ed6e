#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "base/knob.h"
#include "sql/catalog/exclusion.h"
#include "sql/catalog/layout.h"
#include "sql/run/inserter.h"
#include "sql/run/key_spans.h"
#include "sql/run/large_rows.h"
#include "sql/run/locking.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_locks.h"
#include "sql/run/row_version.h"
#include "sql/run/scan/found_row.h"
#include "sql/run/spill/spill_file.h"
#include "sql/run/step_cursors.h"
#include "sql/run/write/plain_remover.h"
#include "sql/run/write/range_delete.h"
#include "sql/run/write/sorted_entries.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Rows that RETURNING gave: a statement changes all of its rows before the first is shown.
class Returned {
 public:
  Batch Take(std::size_t want) {
    const std::size_t end = std::min(rows_.size(), at_ + want);
    Batch out(std::make_move_iterator(rows_.begin() + static_cast<std::ptrdiff_t>(at_)),
              std::make_move_iterator(rows_.begin() + static_cast<std::ptrdiff_t>(end)));
    at_ = end;
    return out;
  }
  Batch& rows() { return rows_; }

 private:
  Batch rows_;
  std::size_t at_ = 0;
};

class InsertCursor final : public Cursor {
 public:
  InsertCursor(const Insert& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        source_(OpenPlan(*plan.source, x, *frame.outer)),
        inserter_(plan, x, frame) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(done_, true)) COT_CO_TRY(co_await Run());
    co_return returned_.Take(want);
  }

 private:
  Task<SqlStatus> Run() {
    if (inserter_.must_begin()) COT_CO_TRY(co_await inserter_.Begin());
    // A function in the source sees the rows that were inserted before its own.
    const std::size_t want = plan_.calls_writers ? 1 : kBatchRows.value();
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await source_->Next(want));
      if (rows.empty()) break;
      COT_CO_TRY(co_await inserter_.Add(std::move(rows), &returned_.rows()));
    }
    COT_CO_TRY(co_await inserter_.Finish());
    if (plan_.counts) x_.changed += inserter_.count();
    co_return SqlStatus();
  }

  const Insert& plan_;
  Execution& x_;
  const std::unique_ptr<Cursor> source_;
  Inserter inserter_;
  Returned returned_;
  bool done_ = false;
};

bool CallsOnKeys(const ExprPtr& e) {
  return e != nullptr && ((e->session != nullptr && (e->session->on_keys || e->session->writes)) ||
                          std::ranges::any_of(e->arguments, CallsOnKeys));
}

bool ReachesOut(const ExprPtr& e) {
  return HasSubquery(*e) || HasRoutineCall(*e) || CallsOnKeys(e);
}

class ModifyCursor final : public Cursor {
 public:
  ModifyCursor(const Modify& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        frame_(frame),
        outer_(frame.outer),
        lock_(dynamic_cast<const LockRows*>(plan.inner.get())),
        inner_(OpenPlan(*plan.inner, x, frame)),
        changer_(plan, ChecksOf(plan, frame), x),
        memory_(x),
        joined_memory_(x),
        file_(x) {
    for (const Assignment& one : plan.assignments) sources_.push_back(one.value);
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(done_, true)) COT_CO_TRY(co_await Run());
    co_return returned_.Take(want);
  }

 private:
  /// From so many rows on a statement is large. It may delete by range, or change its rows as it
  /// finds them. If it stands alone it stops relying on a retry, which would repeat all its work.
  static constexpr Knob kLargeRows{"sql.large_modify_rows", 10'000, 4};
  /// What a large statement that stands alone buffers before it streams.
  static constexpr Knob kFirstFlushBytes{"sql.first_flush_bytes", 32U << 10, 64};
  static constexpr std::size_t kSetEntryBytes = 80;

  /// How far Find has come.
  enum class Found : std::uint8_t {
    kAll,
    kSome,     ///< the rest is to be changed as it is found
    kDeleted,  ///< by range
  };

  using LateLocks = std::map<const Row*, RowLock>;

  bool is_view() const { return !plan_.rules->table->is_table(); }

  Task<SqlStatus> Run() {
    if (ObservesRows(plan_)) COT_CO_TRY(co_await changer_.Begin());
    COT_CO_ASSIGN(const Found found, co_await Find());
    if (found != Found::kDeleted) COT_CO_TRY(co_await ChangeRows(found == Found::kSome));
    found_ = {};
    memory_.GiveAll();
    COT_CO_TRY(co_await changer_.Finish());
    if (plan_.counts) x_.changed += count_;
    co_return SqlStatus();
  }

  /// `more`: the input has rows beyond those that were found.
  Task<SqlStatus> ChangeRows(bool more) {
    // What the rows become is of the moment in which they were found; what is written with them is
    // looked up as it is now that they are locked.
    COT_CO_TRY(co_await AddValues());
    if (count_ > 0) COT_CO_TRY(x_.work.BeginStatement());
    if (SortsEntries(more)) {
      entries_ = std::make_unique<SortedEntries>(x_);
      changer_.root().writer.DeferEntriesTo(entries_.get());
    }
    streams_soon_ = more && x_.work.stands_alone() && !x_.work.streams();
    if (streams_soon_) x_.work.LimitBuffer(kFirstFlushBytes.value());
    while (!spilled_.empty()) {
      COT_CO_ASSIGN(Batch rows, co_await file_.Read(&spilled_));
      COT_CO_TRY(co_await ChangeAll(&rows));
    }
    COT_CO_TRY(co_await ChangeAll(&found_));
    if (more) COT_CO_TRY(co_await ChangeRest());
    found_ = {};
    memory_.GiveAll();
    remover_.reset();
    if (entries_ != nullptr) COT_CO_TRY(co_await WriteEntries());
    entries_.reset();
    co_return SqlStatus();
  }

  /// The statement's snapshot hides these changes from the rest of its input.
  Task<SqlStatus> ChangeRest() {
    if (x_.work.isolation() == txn::Isolation::kReadCommitted) {
      x_.locking_scan = lock_->inner.get();
      x_.scan_lock = lock_->targets.front().mode;
      x_.work.BeginLargeWrite(x_.work.isolation(), x_.session.catalog);
      locks_pages_ = true;
    }
    for (;;) {
      memory_.GiveAll();
      COT_CO_ASSIGN(found_, co_await inner_->Next(kBatchRows.value()));
      if (found_.empty()) break;
      count_ += found_.size();
      COT_CO_TRY(co_await AddValues());
      COT_CO_TRY(x_.work.BeginStatement());
      COT_CO_TRY(co_await ChangeAll(&found_));
    }
    x_.locking_scan = nullptr;
    co_return SqlStatus();
  }

  /// A large statement writes index entries last and in order, if nothing reads them meanwhile.
  bool SortsEntries(bool more) const {
    static constexpr Knob kRowsMin("sql.sorted_delete_rows", 4096);
    const TableRules& rules = *plan_.rules;
    const auto reads = [](const TableRules::Check& check) {
      return std::ranges::any_of(check.holds, ReachesOut);
    };
    return (more || count_ >= kRowsMin.value()) && !rules.entries.empty() && rules.views.empty() &&
           plan_.returning.empty() && !ObservesRows(plan_) && !ReadsMore() &&
           (plan_.remove || (changes_rows_alone_ && std::ranges::none_of(rules.checks, reads)));
  }

  Task<SqlStatus> WriteEntries() {
    changer_.root().writer.DeferEntriesTo(nullptr);
    // The last rows would otherwise share a flush with too few entries for a block.
    if (x_.work.streams()) {
      x_.work.LimitBuffer(kFirstFlushBytes.value());
      const SqlStatus flushed = co_await x_.work.Flush();
      x_.work.LimitBuffer(WorkMemory(x_.session));
      if (!flushed) co_return flushed;
    }
    co_return co_await entries_->Write();
  }

  /// Gives the transaction its whole buffer again after its first flush.
  void NoteStreaming() {
    if (!streams_soon_ || !x_.work.streams()) return;
    streams_soon_ = false;
    x_.work.LimitBuffer(WorkMemory(x_.session));
  }

  /// Removes rows up to the first that needs more than the PlainRemover. Returns their number.
  Task<SqlResult<std::size_t>> RemovePlainRows(const Batch* rows) {
    std::size_t done = 0;
    for (; done < rows->size() && !MayBeOvertaken(); ++done, ++changing_) {
      const bool is_unlocked = WasFoundUnlocked(changing_);
      if (is_unlocked && !locks_pages_) break;
      COT_CO_ASSIGN(const bool removed, remover_->TryRemove((*rows)[done], is_unlocked));
      if (!removed) break;
      if (entries_ != nullptr && entries_->is_unsettled()) COT_CO_TRY(co_await entries_->Settle());
      if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
      NoteStreaming();
      if (x_.Count(2)) COT_CO_TRY(co_await x_.Rest());
    }
    remover_->CountRows();
    co_return done;
  }

  bool IsLarge() const {
    const bool expected = x_.work.stands_alone() &&
                          plan_.inner->estimated_rows >= static_cast<double>(kLargeRows.value());
    return (count_ >= kLargeRows.value() || expected) && !is_view() && x_.work.recycles_locks() &&
           !plan_.calls_writers && !x_.snapshot.has_other_writers() && !ReadsMore();
  }

  /// Whether a row can be changed before the next is found, with nothing locked but the row.
  /// Requires: IsLarge.
  bool ChangesRowsAlone() const {
    const TableRules& rules = *plan_.rules;
    const auto compares_rows = [](const TableRules::Entry& entry) {
      return entry.index->deferrable() || IsExclusion(*entry.index);
    };
    return !ObservesRows(plan_) && !plan_.joins && rules.children.empty() && rules.views.empty() &&
           std::ranges::none_of(rules.entries, compares_rows) &&
           !x_.work.HasBegun(rules.table->stored.storage());
  }

  /// A statement that stands alone began at serializable. It goes on at its session's level.
  void TakeSessionLevel() {
    if (!plan_.counts || x_.session.depth > 0 || !x_.work.CanWeaken()) return;
    if (has_dropped_matches_) return;  // a recheck could need them
    const std::string& level = x_.session.settings.Get("transaction_isolation");
    const bool repeatable = level == "repeatable read";
    // At repeatable read, a large transaction cannot change rows that are referenced.
    if (level == "serializable" || (repeatable && !ChangesRowsAlone())) return;
    x_.work.BeginLargeWrite(repeatable ? txn::Isolation::kSnapshot : txn::Isolation::kReadCommitted,
                            x_.session.catalog);
    first_locked_ = locked_ = count_;
    joined_.clear();
    joined_memory_.GiveAll();
  }

  /// To be called once, when IsLarge. True: all rows are deleted, and counted.
  Task<SqlResult<bool>> BeginLarge() {
    if (x_.work.assumes()) COT_CO_TRY(co_await x_.work.LookUpCatalog());
    TakeSessionLevel();
    changes_rows_alone_ = ChangesRowsAlone();
    const auto* const scan = dynamic_cast<const TableScan*>(lock_->inner.get());
    if (scan == nullptr || plan_.joins || ObservesRows(plan_)) co_return false;
    COT_CO_ASSIGN(const std::optional<std::uint64_t> deleted,
                  co_await DeleteByRange(&plan_, scan, &x_, frame_, kLargeRows.value()));
    if (deleted) count_ = *deleted;
    co_return deleted.has_value();
  }

  bool Rechecks() const {
    return x_.work.isolation() == txn::Isolation::kReadCommitted && !is_view();
  }

  /// A row that is joined to several is changed for the first of them that passes the recheck.
  SqlResult<bool> IsFirstMatch(const Row& row) {
    if (!plan_.joins || is_view()) return true;
    const auto [key, is_first] = joined_.insert(WholeKeyOf(plan_, row));
    if (is_first) COT_TRY(joined_memory_.Take(key->size() + kSetEntryBytes));
    has_dropped_matches_ = has_dropped_matches_ || !is_first;
    return is_first;
  }

  Task<SqlResult<Found>> Find() {
    for (bool is_large = false;;) {
      if (!is_large && IsLarge()) {
        is_large = true;
        COT_CO_ASSIGN(const bool deleted, co_await BeginLarge());
        if (deleted) co_return Found::kDeleted;
      }
      const bool locks = x_.work.locks_writes();
      // Page locks are given up only by flushes, so the transaction must be free to stream.
      if (changes_rows_alone_ && (!locks || x_.work.stands_alone())) co_return Found::kSome;
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows.value()));
      if (rows.empty()) co_return Found::kAll;
      for (Row& row : rows) {
        if (locks || !Rechecks()) {
          COT_CO_ASSIGN(const bool is_first, IsFirstMatch(row));
          if (!is_first) continue;
        }
        COT_CO_TRY(memory_.Take(row));
        found_.push_back(std::move(row));
        ++count_;
      }
      if (locks) locked_ = count_;
      if (!file_.IsDue(memory_.bytes())) continue;
      COT_CO_TRY(co_await AddValues());
      for (const Row& row : found_) {
        file_.Add(row, &spilled_);
        COT_CO_TRY(co_await file_.Write());
      }
      found_.clear();
      memory_.GiveAll();
    }
  }

  /// Appends the assigned values to each of the rows that were found, unless a function among them
  /// must see the rows that are changed before its own.
  Task<SqlStatus> AddValues() {
    if (sources_.empty() || plan_.calls_writers) co_return SqlStatus();
    Row values;
    for (Row& row : found_) {
      const Frame frame{.row = &row, .outer = outer_};
      if (!x_.TryInTurn(sources_, frame, &values)) {
        COT_CO_TRY(co_await x_.Compute(&sources_, frame, &values));
      }
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      COT_CO_TRY(memory_.Take(values));
      row.reserve(row.size() + values.size());
      std::ranges::move(values, std::back_inserter(row));
    }
    co_return SqlStatus();
  }

  Task<SqlStatus> ChangeAll(Batch* rows) {
    if (remover_ == nullptr && changes_rows_alone_ &&
        (entries_ != nullptr || plan_.rules->entries.empty()) && PlainRemover::Suits(plan_, x_)) {
      remover_ = std::make_unique<PlainRemover>(plan_, x_, entries_.get());
    }
    std::size_t removed = 0;
    if (remover_ != nullptr) {
      COT_CO_ASSIGN(removed, co_await RemovePlainRows(rows));
    }
    LateLocks locks;
    for (std::size_t i = removed, looked_upto = 0, expected_upto = removed; i < rows->size(); ++i) {
      if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
      NoteStreaming();
      Row& row = (*rows)[i];
      if (i >= looked_upto && IsLate(changing_, row)) {
        looked_upto = std::min(rows->size(), i + std::min(kBatchRows.value(), RowsAtOnce(x_)));
        COT_CO_ASSIGN(locks, co_await LockLateRows(std::span(*rows).subspan(i, looked_upto - i)));
        expected_upto = i;  // what was fetched before these locks may be out of date
      }
      if (i == expected_upto) expected_upto += ExpectRows(std::span(*rows).subspan(i));
      ++changing_;
      const auto late = locks.find(&row);
      // The next write takes its read time from the last page lock that was asked for.
      if (late == locks.end() && i < looked_upto) UsesPageLock(row);
      const auto first_value = row.end() - (plan_.calls_writers ? 0 : std::ssize(sources_));
      Row values(std::make_move_iterator(first_value), std::make_move_iterator(row.end()));
      row.erase(first_value, row.end());
      bool wanted = late == locks.end() || late->second.is_held;
      if (wanted && MayBeOvertaken()) {
        COT_CO_ASSIGN(wanted, co_await IsUnchanged(row));
      }
      if (wanted && late != locks.end()) {
        COT_CO_ASSIGN(wanted, co_await Recheck(&late->second, &row, &values));
      }
      if (wanted && values.size() < sources_.size()) {
        COT_CO_TRY(co_await x_.Compute(&sources_, Frame{.row = &row, .outer = outer_}, &values));
        if (MayBeOvertaken()) {
          COT_CO_ASSIGN(wanted, co_await IsUnchanged(row));
        }
      }
      if (wanted) COT_CO_TRY(co_await Change(&row, &values));
      if (!wanted || changer_.changed_table() == 0) --count_;
    }
    co_return SqlStatus();
  }

  /// Lets the writer fetch the value records of the next rows together. Returns how many those are.
  std::size_t ExpectRows(std::span<const Row> rows) {
    TableWriter& writer = changer_.root().writer;
    if (plan_.tree != nullptr || !writer.has_value_records()) return rows.size();
    rows = rows.first(std::min(rows.size(), kBatchRows.value()));
    std::vector<std::string> keys;
    keys.reserve(rows.size());
    for (const Row& row : rows)
      keys.push_back(row[static_cast<std::size_t>(plan_.key_place)].text());
    writer.ExpectRows(std::move(keys));
    return rows.size();
  }

  /// Whether the read that found the row has locked it, and it is as it was found.
  bool UsesPageLock(const Row& row) {
    return locks_pages_ && x_.work.UsePageLock(WholeKeyOf(plan_, row));
  }

  /// Whether a trigger, a function or another WITH query may have changed a row that was found.
  bool MayBeOvertaken() const { return x_.snapshot.has_other_writers() && !is_view(); }
  Task<SqlResult<bool>> IsUnchanged(const Row& row) {
    return changer_.IsUnchanged(WholeKeyOf(plan_, row), plan_.remove ? "deleted" : "updated");
  }

  bool WasFoundUnlocked(std::size_t number) const {
    return Rechecks() && (number < first_locked_ || number >= locked_);
  }
  /// Whether the row with this number was found without a lock, and may have changed since.
  bool IsLate(std::size_t number, const Row& row) {
    return WasFoundUnlocked(number) && !UsesPageLock(row);
  }

  /// Locks the late ones of the next rows if that is possible. Otherwise it reads them again, and
  /// their writes fail if others write them from now on.
  Task<SqlResult<LateLocks>> LockLateRows(std::span<Row> rows) {
    const RowLockTarget& target = lock_->targets.front();
    std::vector<Row*> late;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (IsLate(changing_ + i, rows[i])) late.push_back(&rows[i]);
    }
    LateLocks out;
    if (plan_.tree != nullptr ||
        (x_.work.recycles_locks() && !x_.work.IsOwn(target.table->prefix))) {
      COT_CO_ASSIGN(std::vector<RowLock> locks, co_await LockFoundRows(&x_, &target, late));
      for (std::size_t i = 0; i < late.size(); ++i) out[late[i]] = std::move(locks[i]);
      COT_CO_TRY(x_.work.BeginStatement());
      co_return out;
    }
    std::vector<std::string> keys;
    keys.reserve(late.size());
    for (const Row* row : late) keys.push_back(WholeKeyOf(plan_, *row));
    COT_CO_TRY(x_.work.BeginStatement());
    COT_CO_ASSIGN(auto values, co_await x_.work.GetMany(std::move(keys)));
    for (std::size_t i = 0; i < late.size(); ++i)
      out[late[i]] = {.is_held = true, .stored = std::move(values[i])};
    co_return out;
  }

  /// Brings a late row up to what is stored now, and clears its values if they are out of date.
  /// False: it is not to be changed any more.
  Task<SqlResult<bool>> Recheck(RowLock* lock, Row* row, Row* values) {
    if (plan_.joins && joined_.contains(WholeKeyOf(plan_, *row))) co_return false;
    COT_CO_ASSIGN(const LatestRow latest,
                  co_await TakeLatestRow(&x_, &lock_->targets.front(), lock, row));
    bool wanted = latest == LatestRow::kSame;
    if (latest == LatestRow::kChanged) {
      values->clear();
      COT_CO_ASSIGN(wanted, co_await RecheckRow(&x_, lock_, outer_, row));
    }
    if (!wanted) co_return false;
    co_return IsFirstMatch(*row);
  }

  /// Whether its expressions read or write other rows or keys. Requires: it is not of a view.
  bool ReadsMore() const {
    return std::ranges::any_of(sources_, ReachesOut) ||
           std::ranges::any_of(lock_->condition, ReachesOut) ||
           std::ranges::any_of(plan_.returning, CallsOnKeys);
  }

  Task<SqlStatus> Change(Row* wide, Row* values) {
    const Frame frame{.row = wide, .outer = outer_};
    RowChanger::Found found;
    if (is_view()) {
      COT_CO_TRY(co_await x_.Compute(&plan_.old_values, frame, &found.row));
      std::ranges::copy(found.row, wide->begin() + plan_.places.first);
    } else {
      found = FoundRowOf(plan_, *wide);
    }
    if (plan_.remove) {
      COT_CO_TRY(co_await changer_.Remove(std::move(found)));
    } else {
      Row after = found.row;
      for (std::size_t i = 0; i < values->size(); ++i) {
        after[static_cast<std::size_t>(plan_.assignments[i].column)] = std::move((*values)[i]);
      }
      COT_CO_TRY(co_await changer_.Update(std::move(found), &after));
      if (changer_.changed_table() != 0)
        std::ranges::move(after, wide->begin() + plan_.places.first);
    }
    if (plan_.returning.empty() || changer_.changed_table() == 0) co_return SqlStatus();
    if (plan_.tree != nullptr) {
      (*wide)[static_cast<std::size_t>(plan_.key_place) + 1] =
          Datum(std::int64_t{changer_.changed_table()});
    }
    if (plan_.version_place >= 0 && !plan_.remove)
      (*wide)[static_cast<std::size_t>(plan_.version_place)] =
          Datum(std::int64_t{OwnRowVersion(x_)});
    Row& out = returned_.rows().emplace_back();
    COT_CO_TRY(co_await x_.Compute(&plan_.returning, frame, &out));
    co_return x_.Keep(out);
  }

  const Modify& plan_;
  Execution& x_;
  const Frame frame_;
  const Frame* const outer_;
  const LockRows* const lock_;
  const std::unique_ptr<Cursor> inner_;
  RowChanger changer_;
  Memory memory_;
  Memory joined_memory_;
  std::set<std::string> joined_;  // see IsFirstMatch
  SpillFile file_;
  SpillFile::Run spilled_;        // the rows that were found first
  Batch found_;                   // the rest
  std::size_t count_ = 0;         // of both, without those that turned out not to be wanted
  std::size_t first_locked_ = 0;  // the rows from this number on were locked when they were found,
  std::size_t locked_ = 0;        // up to this one
  std::size_t changing_ = 0;      // the number of the row that is changed next
  std::unique_ptr<SortedEntries> entries_;  // null unless SortsEntries
  std::unique_ptr<PlainRemover> remover_;   // null until it suits
  std::vector<ExprPtr> sources_;
  Returned returned_;
  bool changes_rows_alone_ = false;
  bool streams_soon_ = false;  // the transaction's buffer is limited to kFirstFlushBytes
  bool has_dropped_matches_ = false;
  bool locks_pages_ = false;
  bool done_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenStep(const Insert& plan, Execution& x, const Frame& frame) {
  return std::make_unique<InsertCursor>(plan, x, frame);
}
std::unique_ptr<Cursor> OpenStep(const Modify& plan, Execution& x, const Frame& frame) {
  if (!plan.actions.empty()) return OpenMerge(plan, x, frame);
  return std::make_unique<ModifyCursor>(plan, x, frame);
}

}  // namespace coterie::sql
