// When a statement may save a round trip or its transaction's set-up (README.md, "Saving round
// trips").
#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "sql/define/materialized_views.h"
#include "sql/mutants.h"
#include "sql/run/scan/point_read.h"
#include "sql/serve/portal.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// Conflicts, timeouts and failed requests say nothing about a row, and may have ended the
/// transaction.
bool MayDependOnRows(const SqlError& error) {
  constexpr std::array<std::string_view, 5> kOtherClasses = {"40", "53", "55", "57", "58"};
  return !error.Is(Work::kOldCatalog) &&
         std::ranges::count(kOtherClasses, error.state.substr(0, 2)) == 0;
}

}  // namespace

// The usual path reports whatever is wrong.
bool StatementPortal::BeginPointRead() {
  if (variant_ == nullptr || !variant_->point_read || statement_->writes ||
      statement_->calls_routines)
    return false;
  const SessionState& state = session_.state();
  return session_.EnterWithoutWork() && session_.IsCurrent(*statement_) && !AreRightsStale(state) &&
         CheckAllowed() && CheckPopulated(*state.catalog, statement_->uses);
}

runtime::Task<void> StatementPortal::RunPointRead() {
  SessionState& state = session_.state();
  command_memory_ = runtime::Reservation(state.memory);
  std::optional<Batch> rows =
      co_await TryPointRead(&state, &*variant_->point_read, &values_, &command_memory_);
  if (!rows) co_return;
  ready_ = std::move(*rows);
  ended_ = true;
}

void StatementPortal::ChooseShortcuts(Work& work) {
  const bool simple = variant_ != nullptr && variant_->changes_one_table &&
                      !statement_->calls_routines && session_.state().depth == 0;
  running_.conditional_keys = simple && session_.is_alone() ? &conditional_keys_ : nullptr;
  // A transaction often reads the first row that it has locked, which would need a confirmation
  // after all. Later rounds cost more, because other transactions wait for the locks that it holds.
  defers_confirmation_ = simple && statement_->columns.empty() &&
                         work.isolation() == txn::Isolation::kReadCommitted &&
                         (session_.is_alone() || work.has_locked());
  work.DeferLockConfirmation(defers_confirmation_);
}

// "UPDATE 1" only says that the commit will change a row or fail. A client acts on "UPDATE 0"
// without a commit.
bool StatementPortal::EndDeferring(const SqlStatus& done) {
  defers_confirmation_ = false;
  if (session_.work() != nullptr) session_.work()->DeferLockConfirmation(false);
  return HasLocksToConfirm() && (done ? execution_->changed == 0 : MayDependOnRows(done.error()));
}

bool StatementPortal::HasLocksToConfirm() const {
  const Work* const work = session_.work();
  return work != nullptr && work->has_unconfirmed_locks() && !COT_SQL_MUTANT(kShowsUnconfirmed);
}

}  // namespace coterie::sql
