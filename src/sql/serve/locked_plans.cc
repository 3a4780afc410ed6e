// How a query or a change of rows gets its table locks, and a plan that is right under them
// (state/locks/README.md).
#include <algorithm>
#include <utility>

#include "sql/bind/outdated.h"
#include "sql/catalog/inheritance.h"
#include "sql/serve/portal.h"
#include "sql/serve/sql_session.h"
#include "sql/state/rights.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr Duration kMigrationWait = 30s;
constexpr Duration kMigrationPoll = 100ms;

/// The partitions and children to lock before a statement runs. It locks any others when it reaches
/// them. `variant` null: there is no plan yet. `is_last_chance`: it cannot be bound again later.
LockList DescendantsToLock(const SchemaLocks& locks, const Statement& statement,
                           const PlanVariant* variant, bool is_last_chance) {
  LockList wanted;
  const bool is_unknown =
      variant != nullptr ? variant->assumptions.has_more_descendants : is_last_chance;
  for (const LockRequest& parent : statement.table_locks.parents) {
    if (variant != nullptr) {
      for (const auto& [root, table] : variant->assumptions.descendants) {
        if (root == parent.oid()) wanted.push_back(RelationLock(table, parent.mode));
      }
    }
    const TablePtr root = statement.catalog->Find(parent.oid());
    if (!is_unknown || root == nullptr || !locks.may_be_contended()) continue;
    for (const TablePtr& table : TableAndDescendants(*statement.catalog, root)) {
      const LockRequest lock = RelationLock(table->oid(), parent.mode);
      if (locks.IsContended(lock)) wanted.push_back(lock);
    }
  }
  return wanted;
}

/// Whether its names may mean other relations by now.
bool HasRenamedTables(const Statement& statement, const Catalog& now) {
  return statement.catalog.get() != &now &&
         std::ranges::any_of(statement.table_locks.named, [&](const LockRequest& lock) {
           const TablePtr was = statement.catalog->Find(lock.oid()), is = now.Find(lock.oid());
           return was == nullptr || is == nullptr || was->name() != is->name() ||
                  was->stored.schema() != is->stored.schema();
         });
}

}  // namespace

bool SqlSession::TryTableLocks(const Statement& statement, const PlanVariant* variant) {
  const StatementLocks& wanted = statement.table_locks;
  if (wanted.named.empty()) return true;
  // It gets its locks when it has been bound again.
  if (HasRenamedTables(statement, *state_.catalog)) return true;
  if (!schema_locks_.TryTake(wanted.named)) return false;
  const bool is_last_chance = state_.depth > 0 || statement.plans == nullptr;
  return wanted.parents.empty() || schema_locks_.TryTake(DescendantsToLock(
                                       schema_locks_, statement, variant, is_last_chance));
}

Task<SqlResult<bool>> SqlSession::AwaitTableLocks(const Statement* statement,
                                                  const PlanVariant* variant) {
  COT_CO_TRY(CheckFailed(nullptr));
  const bool is_last_chance = state_.depth > 0 || statement->plans == nullptr;
  COT_CO_TRY(co_await schema_locks_.TakeTogether(statement->table_locks.named));
  COT_CO_TRY(co_await schema_locks_.Take(
      DescendantsToLock(schema_locks_, *statement, variant, is_last_chance)));
  COT_CO_ASSIGN(const bool changed, co_await CatchUp(/*between_statements=*/state_.depth == 0));
  if (HasRenamedTables(*statement, *state_.catalog)) schema_locks_.ReleaseUnused();
  co_return changed;
}

Task<SqlResult<bool>> SqlSession::CatchUp(bool between_statements) {
  COT_CO_TRY(CheckFailed(nullptr));
  const bool begins_again = state_.depth == 0 && is_untouched();
  if (begins_again) has_old_snapshot_ = work_ != nullptr;
  co_return co_await schema_locks_.CatchUp(begins_again ? nullptr : work_.get(),
                                           between_statements);
}

// Even an error may come from a definition that the holder of a lock is about to replace.
Task<SqlStatus> SqlSession::PlanAndLock(Statement* statement, std::vector<Oid> parameters) {
  const catalog::Bindings* const bindings = statement->bindings;
  Variables* const variables = statement->variables;
  runtime::World& world = state_.database.world();
  const Instant until = world.Now() + kMigrationWait;
  for (bool has_refreshed = false;;) {
    statement->bindings = bindings;
    statement->variables = variables;
    SqlStatus bound = co_await PlanInTurns(statement, parameters);
    if (!bound && bound.error().Is("42501") && AreRightsStale(state_) && !has_refreshed) {
      has_refreshed = true;
      COT_CO_TRY(co_await RefreshRights(&state_));
      continue;
    }
    // A transaction that has done something may hold locks that the migration needs.
    if (!bound && IsAwaitingMigration(bound.error()) && state_.depth == 0 && is_untouched() &&
        world.Now() < until) {
      co_await runtime::Sleep(world.executor(), kMigrationPoll);
      COT_CO_TRY(state_.CheckRunning());
      COT_CO_TRY(co_await CatchUp(/*between_statements=*/true));
      COT_CO_TRY(co_await EnterToPlan());
      continue;
    }
    if (TryTableLocks(*statement)) co_return bound;
    COT_CO_TRY(co_await AwaitTableLocks(statement));
    if (state_.depth == 0) COT_CO_TRY(co_await EnterToPlan());
    if (statement->catalog == state_.catalog) co_return bound;
  }
}

Task<SqlStatus> StatementPortal::ChooseLockedVariant() {
  SessionState& state = session_.state();
  for (;;) {
    if (!session_.IsCurrent(*statement_)) {
      variant_ = nullptr;
      COT_CO_ASSIGN(statement_, co_await session_.Renew(statement_));
    }
    if (AreRightsStale(state)) COT_CO_TRY(co_await RefreshRights(&state));
    COT_CO_TRY(CheckAllowed());
    if (statement_->plans != nullptr && variant_ == nullptr) {
      variant_ = statement_->plans->Find(state, values_, share_);
      if (variant_ == nullptr) COT_CO_TRY(co_await MakeVariant());
    }
    if (session_.TryTableLocks(*statement_, variant_.get())) co_return SqlStatus();
    COT_CO_TRY(co_await session_.AwaitTableLocks(statement_.get(), variant_.get()));
  }
}

}  // namespace coterie::sql
