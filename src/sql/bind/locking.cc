// FOR UPDATE and its like: which tables' rows are locked, and how.
#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/bind/binder.h"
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

}  // namespace

SqlResult<std::unique_ptr<logical::Node>> Binder::BindLocking(const PgQuery__SelectStmt& select,
                                                              FromItem* from,
                                                              const Exprs& conditions) {
  const Nodes clauses = COT_NODES(&select, locking_clause);
  if (clauses.empty()) return nullptr;
  locks_ = true;
  const std::string_view words = WordsOf(clauses.front()->locking_clause->strength);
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
  for (const Node* node : clauses) {
    std::set<std::string_view> found;
    COT_TRY(AddLocked(*node->locking_clause, *from, false, &found, out.get()));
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

SqlStatus Binder::AddLocked(const PgQuery__LockingClause& clause, FromItem& item, bool nullable,
                            std::set<std::string_view>* found, logical::Node* out) {
  using Join = JoinKind;
  if (item.kind == FromItem::Kind::kJoin) {
    COT_TRY(AddLocked(clause, *item.left, nullable || item.join == Join::kFull, found, out));
    return AddLocked(clause, *item.right, nullable || item.join != Join::kInner, found, out);
  }
  Source& source = level_->sources[static_cast<std::size_t>(item.source)];
  const Nodes names = COT_NODES(&clause, locked_rels);
  const bool named = std::ranges::any_of(
      names, [&](const Node* node) { return source.name == node->range_var->relname; });
  if (!names.empty() && !named) return {};
  found->insert(source.name);
  const std::string_view words = WordsOf(clause.strength);
  const bool table = item.kind == FromItem::Kind::kTable && !source.table->is_system();
  if (!table) {
    // What WITH has is locked there, and a function has no rows of its own.
    if (names.empty() && (item.shared || item.kind != FromItem::Kind::kQuery)) return {};
    if (item.kind == FromItem::Kind::kQuery && !item.shared &&
        !item.rows->Has(logical::Kind::kScan))
      return {};
    return Refuse("0A000", fmt::format("{} is supported for tables only, and \"{}\" is none", words,
                                       source.name));
  }
  if (nullable) {
    return Refuse("0A000",
                  fmt::format("{} cannot be applied to the nullable side of an outer join", words));
  }
  item.key_place = source.places.first + source.places.count;
  auto target = std::ranges::find(out->locks, item.key_place, &RowLockTarget::key_place);
  const bool fresh = target == out->locks.end();
  if (fresh) {
    out->locks.push_back({.table = source.table,
                          .places = source.places,
                          .key_place = item.key_place,
                          .mode = txn::LockMode::kKeyShare});
    out->locks.back().tree = source.tree;
    target = std::prev(out->locks.end());
    COT_TRY(SecureLocked(&item));
  }
  // The strongest counts.
  target->mode = std::max(target->mode, ModeOf(clause.strength));
  if (clause.strength == PG_QUERY__LOCK_CLAUSE_STRENGTH__LCS_FORUPDATE)
    target->whole = TreeIsReferenced(*session_.catalog, source.table);
  const txn::IfLocked policy = PolicyOf(clause.wait_policy);
  if (policy == txn::IfLocked::kFail || target->if_locked == txn::IfLocked::kWait)
    target->if_locked = policy;
  return {};
}

}  // namespace coterie::sql
