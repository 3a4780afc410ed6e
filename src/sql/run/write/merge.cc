// MERGE. It reads the join at its snapshot while it writes, and locks only the rows that it is
// about to change. If another transaction has changed one, its action is chosen again [PG15
// §13.2.1].
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/knob.h"
#include "sql/mutants.h"
#include "sql/run/locking.h"
#include "sql/run/open_plan.h"
#include "sql/run/row_locks.h"
#include "sql/run/scan/found_row.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

class MergeCursor final : public Cursor {
 public:
  MergeCursor(const Modify& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        outer_(frame.outer),
        inner_(OpenPlan(*plan.inner, x, frame)),
        changer_(plan, ChecksOf(plan, frame), x),
        memory_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t /*want*/) override {
    if (std::exchange(done_, true)) co_return Batch();
    if (ObservesRows(plan_)) COT_CO_TRY(co_await changer_.Begin());
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows.value()));
      if (rows.empty()) break;
      const std::size_t at_once = changer_.takes_single_rows() ? 1 : rows.size();
      for (std::size_t i = 0; i < rows.size(); i += at_once)
        COT_CO_TRY(co_await MergeAll(std::span(rows).subspan(i, at_once)));
    }
    COT_CO_TRY(co_await changer_.Finish());
    if (plan_.counts) x_.changed += count_;
    co_return Batch();
  }

 private:
  using Kind = MergeAction::Kind;
  /// The number of an action that does something; nullopt: the row has none.
  using Choice = std::optional<std::size_t>;
  using Locks = std::map<const Row*, RowLock>;

  /// Beyond so many changed rows, the transaction tells which they are, at a request for each.
  static constexpr Knob kKnownRowsMax{"sql.merge_known_rows", 500'000, 2};
  static constexpr std::size_t kSetEntryBytes = 80;

  bool HasMatch(const Row& row) const {
    return !row[static_cast<std::size_t>(plan_.key_place)].is_null();
  }

  Task<SqlResult<Choice>> Choose(const Row* row, bool matched) {
    const Frame frame{.row = row, .outer = outer_};
    Row holds;
    for (std::size_t i = 0; i < plan_.actions.size(); ++i) {
      if (plan_.actions[i].matched != matched) continue;
      const Condition* const condition = &plan_.clauses[i].condition;
      if (!x_.TryInTurn(*condition, frame, &holds))
        COT_CO_TRY(co_await x_.Compute(condition, frame, &holds));
      if (holds[0].is_null() || !holds[0].boolean()) continue;
      co_return plan_.actions[i].kind == Kind::kNothing ? Choice() : Choice(i);
    }
    co_return Choice();
  }

  Task<SqlStatus> MergeAll(std::span<Row> rows) {
    std::vector<Choice> choices;
    for (const Row& row : rows) {
      COT_CO_ASSIGN(choices.emplace_back(), co_await Choose(&row, HasMatch(row)));
    }
    COT_CO_ASSIGN(Locks locks, co_await LockChosen(rows, &choices));
    for (std::size_t i = 0; i < rows.size(); ++i) {
      if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
      Choice choice = choices[i];
      if (choice && plan_.actions[*choice].matched) {
        const auto lock = locks.find(&rows[i]);
        if (lock == locks.end() || lock->second.is_held)
          COT_CO_TRY(co_await RefuseSecondChange(WholeKeyOf(plan_, rows[i])));
        if (lock != locks.end()) {
          COT_CO_ASSIGN(choice, co_await Recheck(&lock->second, &rows[i], *choice));
        }
      }
      if (choice) COT_CO_TRY(co_await Act(*choice, &rows[i]));
    }
    co_return co_await InsertPending();
  }

  RowLockTarget TargetFor(Kind kind) const {
    return {.table = plan_.rules->table,
            .places = plan_.places,
            .key_place = plan_.key_place,
            .mode = kind == Kind::kUpdate ? txn::LockMode::kNoKeyUpdate : txn::LockMode::kExclusive,
            .tree = plan_.tree,
            .version_place = plan_.version_place};
  }

  /// Locks nothing if the commit notices concurrent changes instead.
  Task<SqlResult<Locks>> LockChosen(std::span<Row> rows, const std::vector<Choice>* choices) {
    Locks all;
    if (!x_.work.locks_rows() && x_.work.isolation() != txn::Isolation::kReadCommitted)
      co_return all;
    for (const Kind kind : {Kind::kUpdate, Kind::kDelete}) {
      std::vector<Row*> chosen;
      for (std::size_t i = 0; i < rows.size(); ++i) {
        const Choice& choice = (*choices)[i];
        if (choice && plan_.actions[*choice].kind == kind) chosen.push_back(&rows[i]);
      }
      const RowLockTarget target = TargetFor(kind);
      COT_CO_ASSIGN(std::vector<RowLock> locks, co_await LockFoundRows(&x_, &target, chosen));
      for (std::size_t i = 0; i < chosen.size(); ++i) all[chosen[i]] = std::move(locks[i]);
    }
    if (!all.empty()) COT_CO_TRY(x_.work.BeginStatement());
    co_return all;
  }

  Task<SqlStatus> RefuseSecondChange(std::string key) {
    bool changed = changed_.contains(key);
    if (!changed && (x_.snapshot.has_other_writers() || changed_.size() >= kKnownRowsMax.value())) {
      COT_CO_ASSIGN(const bool unchanged,
                    co_await changer_.IsUnchanged(std::move(key), "updated or deleted"));
      changed = !unchanged;
    }
    if (!changed) co_return SqlStatus();
    co_return std::unexpected(
        SqlError{.state = "21000",
                 .message = "MERGE command cannot affect row a second time",
                 .hint = "Ensure that not more than one source row matches any one target row."});
  }

  /// The action for the row as it is now.
  Task<SqlResult<Choice>> Recheck(RowLock* lock, Row* row, std::size_t chosen) {
    const RowLockTarget target = TargetFor(plan_.actions[chosen].kind);
    COT_CO_ASSIGN(const LatestRow latest, co_await TakeLatestRow(&x_, &target, lock, row));
    if (latest == LatestRow::kSame || COT_SQL_MUTANT(kMergeKeepsItsAction))
      co_return Choice(chosen);
    if (latest == LatestRow::kGone) co_return co_await Choose(row, /*matched=*/false);
    Batch one = {*row};
    COT_CO_TRY(co_await x_.Filter(&plan_.matches, outer_, &one));
    COT_CO_ASSIGN(const Choice choice, co_await Choose(row, /*matched=*/!one.empty()));
    // A deletion needs a stronger lock than an update has taken.
    if (choice && plan_.actions[*choice].kind == Kind::kDelete)
      COT_CO_TRY(co_await LockKeys(&x_, {lock->origin.key()}));
    co_return choice;
  }

  Task<SqlStatus> Act(std::size_t number, const Row* wide) {
    const MergeAction& action = plan_.actions[number];
    const bool inserts = action.kind == Kind::kInsert;
    RowChanger::Found found = inserts ? RowChanger::Found() : FoundRowOf(plan_, *wide);
    if (!inserts && ObservesRows(plan_)) {
      COT_CO_TRY(co_await InsertPending());
      const RowCheck::Kind policies = action.kind == Kind::kUpdate
                                          ? RowCheck::Kind::kMergeUpdatePolicy
                                          : RowCheck::Kind::kMergeDeletePolicy;
      COT_CO_TRY(co_await changer_.Test(policies, &found.row, found.table));
    }
    const Frame frame{.row = wide, .outer = outer_};
    Row values;
    if (!x_.TryInTurn(plan_.clauses[number].values, frame, &values))
      COT_CO_TRY(co_await x_.Compute(&plan_.clauses[number].values, frame, &values));
    Row after = found.row;
    after.resize(plan_.rules->table->types.size());
    for (std::size_t i = 0; i < values.size(); ++i)
      after[static_cast<std::size_t>(action.columns[i])] = std::move(values[i]);
    if (inserts) {
      pending_.push_back(std::move(after));
      co_return SqlStatus();
    }
    std::string key = WholeKeyOf(plan_, *wide);
    if (x_.snapshot.has_other_writers()) COT_CO_TRY(co_await RefuseSecondChange(key));
    Task<SqlStatus> change = action.kind == Kind::kUpdate
                                 ? changer_.Update(std::move(found), &after)
                                 : changer_.Remove(std::move(found));
    COT_CO_TRY(co_await std::move(change));
    if (changer_.changed_table() == 0) co_return SqlStatus();
    ++count_;
    if (changed_.size() >= kKnownRowsMax.value()) co_return SqlStatus();
    COT_CO_TRY(memory_.Take(key.size() + kSetEntryBytes));
    changed_.insert(std::move(key));
    co_return SqlStatus();
  }

  Task<SqlStatus> InsertPending() {
    if (pending_.empty()) co_return SqlStatus();
    Batch rows = std::exchange(pending_, {});
    COT_CO_TRY(co_await changer_.Insert(&rows));
    count_ += rows.size();
    co_return SqlStatus();
  }

  const Modify& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  RowChanger changer_;
  Memory memory_;
  std::set<std::string> changed_;
  Batch pending_;  // rows to insert
  std::uint64_t count_ = 0;
  bool done_ = false;
};

}  // namespace

std::unique_ptr<Cursor> OpenMerge(const Modify& plan, Execution& execution, const Frame& frame) {
  return std::make_unique<MergeCursor>(plan, execution, frame);
}

}  // namespace coterie::sql
