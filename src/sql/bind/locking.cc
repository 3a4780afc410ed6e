// FOR UPDATE and its like: which tables' rows are locked, and how.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/logical/expressions.h"

namespace coterie::sql {

namespace {

std::string_view WordsOf(PgQuery__LockClauseStrength strength) {
  switch (strength) {
    case PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORKEYSHARE:
      return "FOR KEY SHARE";
    case PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORSHARE:
      return "FOR SHARE";
    case PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORNOKEYUPDATE:
      return "FOR NO KEY UPDATE";
    default:
      return "FOR UPDATE";
  }
}

txn::LockMode ModeOf(PgQuery__LockClauseStrength strength) {
  switch (strength) {
    case PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORKEYSHARE:
      return txn::LockMode::kKeyShare;
    case PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORSHARE:
      return txn::LockMode::kShared;
    case PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORNOKEYUPDATE:
      return txn::LockMode::kNoKeyUpdate;
    default:
      return txn::LockMode::kExclusive;
  }
}

txn::IfLocked PolicyOf(PgQuery__LockWaitPolicy policy) {
  return policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitSkip    ? txn::IfLocked::kSkip
         : policy == PG_QUERY__LOCK_WAIT_POLICY__LockWaitError ? txn::IfLocked::kFail
                                                               : txn::IfLocked::kWait;
}

bool IsNamedByLocking(const PgQuery__LockingClause& clause, std::string_view name) {
  return std::ranges::any_of(COT_NODES(&clause, locked_rels),
                             [&](const Node* node) { return name == node->range_var->relname; });
}

/// Of several clauses, the strongest mode counts, and NOWAIT before SKIP LOCKED.
RowLockTarget LockTargetOf(const Source& source, const LockingClauses& clauses,
                           const Catalog& catalog) {
  RowLockTarget target{.table = source.table,
                       .places = source.places,
                       .key_place = source.places.first + source.places.count,
                       .mode = txn::LockMode::kKeyShare};
  target.tree = source.tree;
  for (const PgQuery__LockingClause* const clause : clauses) {
    target.mode = std::max(target.mode, ModeOf(clause->strength));
    if (clause->strength == PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORUPDATE)
      target.whole = TreeIsReferenced(catalog, source.table);
    const txn::IfLocked policy = PolicyOf(clause->wait_policy);
    if (policy == txn::IfLocked::kFail || target.if_locked == txn::IfLocked::kWait)
      target.if_locked = policy;
  }
  return target;
}

}  // namespace

LockingClauses QueryLevel::LockingOf(std::string_view name) const {
  LockingClauses out = outer_locking;
  for (const Node* node : locking) {
    if (node->locking_clause->n_locked_rels == 0 || IsNamedByLocking(*node->locking_clause, name))
      out.push_back(node->locking_clause);
  }
  return out;
}

SqlResult<std::unique_ptr<logical::Node>> Binder::BindLocking(const PgQuery__SelectStmt& select,
                                                              FromItem* from,
                                                              const Exprs& conditions) {
  const Nodes clauses = level_->locking;
  if (clauses.empty() &&
      (level_->outer_locking.empty() || !RowsOf(from)->Has(logical::Kind::kScan)))
    return nullptr;
  locks_ = true;
  const std::string_view words =
      WordsOf((clauses.empty() ? level_->outer_locking.front() : clauses.front()->locking_clause)
                  ->strength);
  const std::pair<bool, std::string_view> kNever[] = {
      {select.n_distinct_clause > 0, "DISTINCT clause"},
      {select.n_group_clause > 0, "GROUP BY clause"},
      {select.having_clause != nullptr, "HAVING clause"},
      {!level_->aggregates.empty(), "aggregate functions"},
      {!level_->windows.empty(), "window functions"},
      {!level_->sets.empty(), "set-returning functions in the target list"}};
  for (const auto& [there, what] : kNever) {
    if (there) return Refuse("0A000", fmt::format("{} is not allowed with {}", words, what));
  }
  if (from == nullptr) return nullptr;
  auto out = std::make_unique<logical::Node>(logical::Kind::kLock);
  out->words = words;
  std::set<std::string_view> found;
  COT_TRY(AddLocked(*from, false, &found, out.get()));
  for (const Node* node : clauses) {
    for (const Node* name : COT_NODES(node->locking_clause, locked_rels)) {
      const PgQuery__RangeVar& wanted = *name->range_var;
      if (found.contains(std::string_view(wanted.relname))) continue;
      return Refuse("42P01",
                    fmt::format("relation \"{}\" in {} clause not found in FROM clause",
                                wanted.relname, WordsOf(node->locking_clause->strength)),
                    wanted.location);
    }
  }
  out->conditions = Conjuncts(conditions);
  return out;
}

SqlStatus Binder::AddLocked(FromItem& item, bool nullable, std::set<std::string_view>* found,
                            logical::Node* out) {
  if (item.kind == FromItem::Kind::kJoin) {
    COT_TRY(AddLocked(*item.left, nullable || item.join == JoinKind::kFull, found, out));
    return AddLocked(*item.right, nullable || item.join != JoinKind::kInner, found, out);
  }
  const Source& source = level_->sources[static_cast<std::size_t>(item.source)];
  const LockingClauses clauses = level_->LockingOf(source.name);
  if (clauses.empty()) return {};
  found->insert(source.name);
  const std::string_view words = WordsOf(clauses.front()->strength);
  const bool is_table = item.kind == FromItem::Kind::kTable && !source.table->is_system();
  const bool is_query = item.kind == FromItem::Kind::kQuery && !item.shared;
  if (!is_table && !is_query) {
    // What WITH has is locked there, and a function has no rows of its own.
    const auto names_it = [&](const Node* node) {
      return IsNamedByLocking(*node->locking_clause, source.name);
    };
    if (std::ranges::none_of(level_->locking, names_it)) return {};
    return Refuse(
        "0A000",
        fmt::format(
            "{} cannot be applied to \"{}\", which is a function, a WITH query or a system table",
            words, source.name));
  }
  if (is_query && !item.rows->Has(logical::Kind::kScan)) return {};
  if (nullable) {
    return Refuse("0A000",
                  fmt::format("{} cannot be applied to the nullable side of an outer join", words));
  }
  if (is_table) {
    out->locks.push_back(LockTargetOf(source, clauses, *session_.catalog));
    item.key_place = out->locks.back().key_place;
  } else {
    out->locks.insert(out->locks.end(), item.locks.begin(), item.locks.end());
  }
  return SecureLocked(&item);
}

logical::NodePtr Binder::PlanLocking(const PgQuery__SelectStmt& select, NodePtr plan,
                                     logical::Node* lock, std::vector<Target>* targets,
                                     Ordering* order, std::vector<RowLockTarget>* outer) {
  // The query around a simple one locks only the rows that pass its own joins, WHERE and LIMIT.
  const auto is_volatile = [](const Target& target) { return IsVolatile(*target.value); };
  const bool is_simple = select.n_locking_clause == 0 && select.n_sort_clause == 0 &&
                         select.limit_count == nullptr && select.limit_offset == nullptr &&
                         select.with_clause == nullptr &&
                         std::ranges::none_of(*targets, is_volatile);
  if (is_simple) {
    *outer = std::move(lock->locks);
    return plan;
  }
  if (lock->locks.empty()) return plan;
  // Rows are locked in the order in which they are wanted, and locking may drop some.
  lock->inputs = {SortWide(std::move(plan), targets, order)};
  return Make(std::move(*lock));
}

}  // namespace coterie::sql
