// When a statement may save a round trip or its transaction's set-up (README.md, "Saving round
// trips").
#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "sql/define/materialized_views.h"
#include "sql/mutants.h"
#include "sql/plan/nodes.h"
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

bool MayRunQuery(const ExprPtr& e) {
  return e != nullptr &&
         (e->routine != nullptr || e->session != nullptr || e->kind == Expr::Kind::kCheck ||
          std::ranges::any_of(e->arguments, MayRunQuery));
}

/// Statement::calls_routines leaves these expressions out.
bool RulesMayRunQuery(const TableRules& rules) {
  const auto any = [](const auto& all) { return std::ranges::any_of(all, MayRunQuery); };
  const auto of_column = [](const auto& column) { return MayRunQuery(column.second); };
  return std::ranges::any_of(rules.checks, any, &TableRules::Check::holds) ||
         std::ranges::any_of(rules.entries, any, &TableRules::Entry::parts) ||
         std::ranges::any_of(rules.entries, any, &TableRules::Entry::predicate) ||
         std::ranges::any_of(rules.generated, of_column);
}

/// The table that the plan changes, if that causes no other statement or write; else 0.
Oid SelfContainedTargetOf(const Plan& plan) {
  const auto* const level = dynamic_cast<const Level*>(&plan);
  if (level == nullptr) return 0;
  const WriteCommand* command = dynamic_cast<const Modify*>(level->inner.get());
  if (command == nullptr) command = dynamic_cast<const Insert*>(level->inner.get());
  if (command == nullptr || ObservesRows(*command)) return 0;
  const TableRules& rules = *command->rules;
  if (!rules.children.empty() || !rules.views.empty() || RulesMayRunQuery(rules)) return 0;
  return rules.table->oid();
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

// The parents of foreign keys do not count, since a referenced table gets no unconfirmed locks.
bool StatementPortal::MayReachWrittenTable(const Work& work) const {
  if (variant_ == nullptr || variant_->reads.anything || !variant_->reads.trees.empty() ||
      statement_->calls_routines || statement_->has_effects) {
    return true;
  }
  const Catalog& catalog = *statement_->catalog;
  const auto has_views = [&](const auto& written) {
    const TablePtr table = catalog.Find(written.first);
    return table == nullptr || !table->stored.inline_views().empty();
  };
  const Oid target = SelfContainedTargetOf(*variant_->plan);
  const auto may_reach = [&](const auto& use) {
    const TablePtr table = catalog.Find(use.first);
    const Privileges needed = use.second;
    return table == nullptr || !table->is_table() || table->is_system() ||
           use.second.has_policies || work.written().contains(use.first) ||
           ((needed & privilege::kChanges) != 0 && use.first != target);
  };
  return std::ranges::any_of(statement_->uses, may_reach) ||
         std::ranges::any_of(work.written(), has_views);
}

}  // namespace coterie::sql
