#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/run/constraints/conditional_keys.h"
#include "sql/run/execution.h"
#include "sql/run/inserter.h"
#include "sql/serve/sql_session.h"
#include "sql/serve/statement_tracker.h"
#include "sql/state/activity/progress.h"
#include "sql/state/nested.h"

namespace coterie::sql {

/// The memory that a row takes, shared values included.
std::size_t BytesOfRow(const Row& row);

/// One execution of a statement: see Portal.
class StatementPortal final : public Portal {
 public:
  /// The session outlives it.
  StatementPortal(SqlSession& session, StatementPtr statement, Row values)
      : session_(session),
        bound_(std::move(statement)),
        statement_(bound_),
        values_(std::move(values)),
        number_(session.NextPortal()) {}
  /// For a statement within another one, or a cursor's query. Requires: it was bound, or found
  /// current, after its transaction was entered.
  StatementPortal(SqlSession& session, StatementPtr statement, Row values, NestedOptions options)
      : session_(session),
        bound_(std::move(statement)),
        statement_(bound_),
        values_(std::move(values)),
        number_(0),
        nested_(options) {}
  ~StatementPortal() override;

  const StatementPtr& statement() const { return statement_; }
  /// Takes a query's snapshot now, and not at the first Fetch. Requires: it is nested.
  runtime::Task<SqlStatus> Open();
  /// The rows that it has changed, or else those that it has given so far.
  std::uint64_t Count() const;

  runtime::Task<SqlResult<Rows>> Fetch(std::size_t limit) override;
  const std::vector<Column>& columns() const override { return bound_->columns; }
  const CopyOrder* copy() const override { return bound_->copy.get(); }
  bool is_gone() const override { return session_.IsGone(number_); }
  SqlStatus CheckAllowed() const override;
  runtime::Task<SqlStatus> Take(std::vector<Row> rows) override;
  SqlStatus CountCopied(std::size_t bytes) override;

 private:
  /// Shows the statement in the statistics views, once. True: await Identify.
  bool BeginObserving();
  runtime::Task<void> Identify();
  void StartProgress();
  void EndObserving();
  /// Has a query planned for its first rows, since the caller may not fetch all.
  void ExpectPartialFetch();
  /// Plans the statement for its parameters.
  runtime::Task<SqlStatus> MakeVariant();
  /// Binds, checks and plans the statement until it has the table locks of its plan.
  runtime::Task<SqlStatus> ChooseLockedVariant();
  /// Of statement_timeout, unless it runs.
  void StartClock();
  /// Finds its transaction and opens its plan. A point read may have ended when it returns.
  runtime::Task<SqlStatus> Start();
  runtime::Task<SqlStatus> StartNested(bool as_cursor = false);
  /// Error: 0A000, it does more than a stable function may.
  SqlStatus CheckReadOnly() const;
  /// Creates the execution and its cursor.
  void OpenPlan(Work& work, std::shared_ptr<const Context> context);
  /// Fixes the time of that execution's snapshot, if it needs one (snapshots.cc).
  runtime::Task<SqlStatus> FixSnapshot(bool as_cursor = false);
  /// What the first Fetch does.
  runtime::Task<SqlStatus> RunFirst();
  runtime::Task<SqlStatus> FinishCopy();
  /// Has at least `count` rows, if there are so many.
  runtime::Task<SqlStatus> Gather(std::size_t count);
  /// Runs all of it and commits it, as often as others are faster.
  runtime::Task<SqlStatus> RunAlone();
  runtime::Task<SqlStatus> RunOnce();
  runtime::Task<SqlStatus> RunCommandOnce();

  // shortcuts.cc
  /// Whether it may try RunPointRead, in which case its transaction has begun.
  bool BeginPointRead();
  /// It has ended afterwards, unless its plan has to be run after all.
  runtime::Task<void> RunPointRead();
  /// Decides on conditional writes and unconfirmed locks, before the plan is opened.
  void ChooseShortcuts(Work& work);
  /// After a statement with unconfirmed locks has run: whether its result would show their values.
  bool EndDeferring(const SqlStatus& done);
  /// Whether there are locks to confirm before anything is read or shown.
  bool HasLocksToConfirm() const;
  /// False: the plan reaches no table that `work` has written, and so no unconfirmed lock's value.
  bool MayReachWrittenTable(const Work& work) const;

  /// Error: 42501, a privilege that it needs was revoked since it started.
  SqlStatus RecheckRights();
  void Reset();
  std::string Tag() const;

  SqlSession& session_;
  const StatementPtr bound_;  // whoever asked keeps looking at its columns
  StatementPtr statement_;    // the same as it is planned now
  PlanVariantPtr variant_;    // of statement_, for values_
  Row values_;
  double share_ = 1;            // of its rows, for which it is planned
  const std::uint64_t number_;  // 0: it is nested, and ends with what it is in
  const std::optional<NestedOptions> nested_{};
  SessionState::Running running_;
  std::uint64_t rights_revision_ = 0;  // of the users, when its rights were last checked
  bool started_ = false;
  bool clock_runs_ = false;
  bool contended_ = false;            // others were faster once
  bool defers_confirmation_ = false;  // of its locks
  std::uint64_t generation_ = 0;      // of the session, when it started
  const Row nothing_{};
  std::optional<Execution> execution_;
  std::unique_ptr<Cursor> cursor_;
  std::unique_ptr<Inserter> inserter_;
  ConditionalKeys conditional_keys_;
  Batch ready_;                          // rows that were not wanted yet
  runtime::Reservation command_memory_;  // of those, if no Execution gave them
  std::size_t ready_at_ = 0;
  bool ended_ = false;
  std::uint64_t given_ = 0;
  std::string command_tag_;
  bool observed_ = false;
  StatementTracker tracker_;
  std::optional<Progress> progress_;
};

}  // namespace coterie::sql
