// The referencing side of a foreign key: the parents of new rows must exist, and stay.

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/collations.h"
#include "sql/catalog/index_key.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/partition_map.h"
#include "sql/mutants.h"
#include "sql/run/constraints/deferred_keys.h"
#include "sql/run/constraints/foreign_key_parts.h"
#include "sql/run/inner.h"
#include "sql/run/locking.h"
#include "sql/run/reached_tables.h"
#include "sql/run/spill/row_store.h"
#include "sql/run/spill/sorter.h"
#include "sql/run/table_writer.h"
#include "sql/run/write/triggers.h"
#include "sql/scoped_assign.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"
#include "sql/types/type.h"
#include "txn/transaction.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// So many distinct references stay in memory, and are checked together.
constexpr Knob kNeedsAtOnce("sql.foreign_key_values", 4000, 2);

/// At repeatable read, fails if one of these parent rows is in the snapshot but is gone by now. Its
/// ReferenceKey does not show that if it was deleted before the table had a foreign key.
Task<SqlStatus> CheckParentsRemain(Execution* x, std::vector<std::string> rows) {
  Work present(x->session.database, txn::Isolation::kReadCommitted);
  COT_CO_TRY(present.BeginStatement());
  COT_CO_ASSIGN(const std::vector<bool> remains, co_await fk::FindKeys(&present, rows));
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (remains[i]) rows[i].clear();
  }
  COT_CO_ASSIGN(const std::vector<bool> seen, co_await fk::FindKeys(&x->work, rows));
  std::vector<std::string> missing;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (seen[i]) missing.push_back(std::move(rows[i]));
  }
  // The lock fails unless the transaction has written the row itself.
  COT_CO_TRY(co_await LockKeys(x, std::move(missing), txn::LockMode::kShared));
  co_return SqlStatus();
}

bool AreEqual(const std::vector<Oid>& types, const Row& a, const Row& b) {
  for (std::size_t i = 0; i < types.size(); ++i) {
    if (a[i].is_null() != b[i].is_null()) return false;
    if (!a[i].is_null() && Compare(types[i], a[i], b[i]) != 0) return false;
  }
  return true;
}

SqlError MissingParent(const SessionState& session, const Table& child,
                       const catalog::ForeignKey& key, std::string detail) {
  SqlError error = fk::KeyViolation(
      session, child, key,
      fmt::format("insert or update on table \"{}\" violates foreign key constraint \"{}\"",
                  child.name(), key.name()));
  error.detail = std::move(detail);
  return error;
}

/// Of the rows of SpillNeeds. Returns the most references that one foreign key has.
Task<SqlResult<std::size_t>> KeepDistinctNeeds(Execution* x, std::shared_ptr<Sorter> sorted,
                                               RowStore* distinct) {
  for (std::size_t most = 0, of_key = 0;;) {
    COT_CO_ASSIGN(Batch rows, co_await sorted->Next(kBatchRows.value()));
    if (rows.empty()) co_return most;
    for (Row& row : rows) {
      if (most > 0 && row[0].text() == distinct->back()[0].text()) continue;
      if (most > 0 && row[1].integer() != distinct->back()[1].integer()) of_key = 0;
      most = std::max(most, ++of_key);
      COT_CO_TRY(distinct->Add(std::move(row)));
    }
    COT_CO_TRY(co_await distinct->Write());
    if (x->Count(rows.size())) COT_CO_TRY(co_await x->Rest());
  }
}

}  // namespace

SqlStatus TableWriter::NeedParents(const Row& row, const Row* before) {
  for (const catalog::ForeignKey& key : table_.stored.foreign_keys()) {
    if (!IsEnabled(key.check_enabled(), replica_)) continue;
    const std::vector<Oid> types = fk::TypesOf(key.columns(), table_);
    Row values = fk::ValuesOf(key.columns(), row);
    if (fk::IsAnyNull(values)) {
      if (!key.match_full() || std::ranges::all_of(values, &Datum::is_null)) continue;
      return std::unexpected(
          MissingParent(x_.session, table_, key,
                        "MATCH FULL does not allow mixing of null and nonnull key values."));
    }
    if (before != nullptr && AreEqual(types, values, fk::ValuesOf(key.columns(), *before)))
      continue;
    std::string id;
    AppendKey(type_oid::kOid, Datum(std::int64_t{key.oid()}), false, id);
    for (std::size_t i = 0; i < types.size(); ++i) AppendKey(types[i], values[i], false, id);
    needs_.try_emplace(needs_.end(), std::move(id), Need{.key = &key, .values = std::move(values)});
  }
  return {};
}

bool TableWriter::has_many_needs() const { return needs_.size() >= kNeedsAtOnce.value(); }

// A row has the reference's ID, the number of its foreign key, and its values.
Task<SqlStatus> TableWriter::SpillNeeds() {
  if (spilled_needs_ == nullptr)
    spilled_needs_ = std::make_shared<Sorter>(x_, std::vector<SortKey>{{.type = type_oid::kBytea}});
  const auto& keys = table_.stored.foreign_keys();
  for (std::size_t count = 1; !needs_.empty(); ++count) {
    auto taken = needs_.extract(needs_.begin());
    Need& need = taken.mapped();
    Row row;
    row.reserve(2 + need.values.size());
    row.push_back(Datum::Text(std::move(taken.key())));
    row.emplace_back(std::int64_t{
        std::ranges::find(keys, need.key->oid(), &catalog::ForeignKey::oid) - keys.begin()});
    for (Datum& value : need.values) row.push_back(std::move(value));
    COT_CO_TRY(spilled_needs_->Add(std::move(row)));
    if (count % kBatchRows.value() == 0 || needs_.empty())
      COT_CO_TRY(co_await spilled_needs_->Write());
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::CheckSpilledParents() {
  COT_CO_TRY(co_await SpillNeeds());
  RowStore distinct(x_);
  COT_CO_ASSIGN(const std::size_t most,
                co_await KeepDistinctNeeds(&x_, std::exchange(spilled_needs_, nullptr), &distinct));
  const ScopedAssign escalates(has_too_many_parents_, most > txn::kLocksMax);
  for (std::size_t at = 0; at < distinct.size(); ++at) {
    const Row* row = distinct.Find(at);
    if (row == nullptr) {
      COT_CO_ASSIGN(row, co_await distinct.Load(at));
    }
    const catalog::ForeignKey& key =
        table_.stored.foreign_keys(static_cast<int>((*row)[1].integer()));
    needs_.try_emplace(needs_.end(), row->front().text(),
                       Need{.key = &key, .values = Row(row->begin() + 2, row->end())});
    if (has_many_needs() || at + 1 == distinct.size())
      COT_CO_TRY(co_await CheckParents(/*rechecks=*/false));
    if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
  }
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::HoldParents() {
  const CatalogPtr kept = x_.session.catalog;
  const Catalog& catalog = *kept;
  std::vector<std::string> keys, snapshot_rows;
  std::map<std::string, const Need*> in_partitions;
  const catalog::ForeignKey* last = nullptr;
  TablePtr parent;
  std::vector<Oid> types;
  for (auto& [id, need] : needs_) {
    if (std::exchange(last, need.key) != need.key) {
      parent = catalog.Find(need.key->table());
      types = fk::TypesOf(need.key->columns(), table_);
      COT_CO_TRY(CheckCollatorVersions(*parent));
      for (const catalog::Index& index : parent->stored.indexes()) {
        if (index.unique()) COT_CO_TRY(CheckCollatorVersions(*parent, index));
      }
    }
    fk::ParentKey found = fk::LocateParent(x_, *parent, *need.key, types, need.values);
    if (found.exact) need.parent = found.key;
    if (found.key.empty() || x_.work.IsOwn(found.key)) continue;
    keys.push_back(found.row ? ReferenceKey(found.key) : found.key);
    const txn::Isolation isolation = x_.work.isolation();
    if (isolation == txn::Isolation::kReadCommitted &&
        (parent->is_partitioned() || parent->is_partition()))
      in_partitions[keys.back()] = &need;
    if (isolation == txn::Isolation::kSnapshot && found.row && !x_.work.HasWritten(found.key))
      snapshot_rows.push_back(found.key);
  }
  if (keys.empty() || COT_SQL_MUTANT(kOrphans)) co_return SqlStatus();
  const ScopedAssign escalates(x_.work.lock_policy().may_escalate, true);
  // kKeyShare escalates early, which saves the memory of exact locks that cannot suffice anyway.
  const auto mode = has_too_many_parents_ ? txn::LockMode::kKeyShare : txn::LockMode::kShared;
  if (!in_partitions.empty()) {
    COT_CO_ASSIGN(const Work::Held free, co_await LockKeys(&x_, keys, mode, txn::IfLocked::kSkip));
    std::erase_if(keys, [&free](const std::string& key) { return free.contains(key); });
    // A wait for the row itself fails with 40001 if that is moving to another partition.
    for (const auto& [key, need] : in_partitions) {
      if (free.contains(key)) continue;
      const ScopedAssign exact(x_.work.lock_policy().may_escalate, false);
      const std::string text =
          fmt::format("SELECT 1 {} FOR KEY SHARE",
                      fk::Referred(*catalog.Find(need->key->table()), *need->key, catalog));
      COT_CO_TRY(co_await fk::RunLockingCheck(&x_, text, fk::TypesOf(need->key->columns(), table_),
                                              need->values));
    }
  }
  COT_CO_TRY(co_await LockKeys(&x_, std::move(keys), mode));
  if (!snapshot_rows.empty())
    COT_CO_TRY(co_await CheckParentsRemain(&x_, std::move(snapshot_rows)));
  co_return x_.work.BeginStatement();
}

Task<SqlStatus> TableWriter::RecheckParents(const Row* row, const std::set<std::string>* missing) {
  COT_CO_TRY(NeedParents(*row, nullptr));
  std::erase_if(needs_, [missing](const auto& need) { return !missing->contains(need.first); });
  co_return co_await CheckParents(/*rechecks=*/true);
}

Task<SqlStatus> TableWriter::CheckParents(bool rechecks) {
  const CatalogPtr catalog = x_.session.catalog;
  // A trigger may have dropped the referenced table, and the key with it.
  std::erase_if(
      needs_, [&](const auto& need) { return catalog->Find(need.second.key->table()) == nullptr; });
  for (const catalog::ForeignKey& key : table_.stored.foreign_keys()) {
    const auto is_checked = [&key](const auto& need) { return need.second.key == &key; };
    if (HasTableLock(x_, key.table(), TableLockMode::kRowShare) ||
        std::ranges::none_of(needs_, is_checked)) {
      continue;
    }
    const TablePtr parent = catalog->Find(key.table());
    COT_CO_TRY(co_await LockUnchangedTable(&x_, key.table(), parent.get(), {.locks = true}));
  }
  // After a wait for a partition, a row may be in another one.
  for (CatalogPtr locked_in; locked_in != x_.session.catalog;) {
    locked_in = x_.session.catalog;
    for (const auto& [id, need] : needs_) {
      if (!catalog->Find(need.key->table())->is_partitioned()) continue;
      const TablePtr partition = ReferencedPartition(
          *locked_in, *need.key, fk::TypesOf(need.key->columns(), table_), need.values, x_.call);
      if (partition != nullptr && !HasTableLock(x_, partition->oid(), TableLockMode::kRowShare))
        COT_CO_TRY(
            co_await LockReachedTable(&x_, need.key->table(), partition->oid(), {.locks = true}));
    }
  }
  COT_CO_TRY(co_await HoldParents());
  std::vector<std::string> keys;
  keys.reserve(needs_.size());
  for (const auto& [id, need] : needs_) keys.push_back(need.parent);
  COT_CO_ASSIGN(const std::vector<bool> found, co_await fk::FindKeys(&x_.work, std::move(keys)));
  auto is_found = found.begin();
  for (const auto& [id, need] : needs_) {
    if (*is_found++) continue;
    if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
    const TablePtr parent = catalog->Find(need.key->table());
    if (need.parent.empty()) {
      COT_CO_ASSIGN(const bool there,
                    co_await fk::HasParent(&x_, *parent, *need.key,
                                           fk::TypesOf(need.key->columns(), table_), need.values));
      if (there) continue;
    }
    COT_CO_TRY(co_await RefuseOrphan(parent.get(), &id, &need, rechecks));
  }
  needs_.clear();
  co_return SqlStatus();
}

Task<SqlStatus> TableWriter::RefuseOrphan(const Table* parent, const std::string* id,
                                          const Need* need, bool rechecks) {
  // Beyond so many, deferred checks no longer take their turn among the AFTER triggers.
  constexpr std::size_t kOrderedChecksMax = 10'000;
  const catalog::ForeignKey& key = *need->key;
  const bool defers = IsDeferred(key, x_.session);
  if (missing_parents_ != nullptr && (!defers || missing_parents_->size() < kOrderedChecksMax)) {
    missing_parents_->insert(*id);
    co_return CheckPendingKeys(missing_parents_->size());
  }
  // An action, another WITH query or a trigger may have changed the row again.
  if (!defers && (rechecks || x_.snapshot.has_other_writers())) {
    const std::string text =
        fmt::format("SELECT 1 {} LIMIT 1", fk::Referring(table_, key, *x_.session.catalog));
    COT_CO_ASSIGN(const bool refers,
                  co_await RunInner(&x_, text, fk::TypesOf(key.columns(), table_), need->values));
    if (!refers) co_return SqlStatus();
  }
  const std::string shown = TextOfKey(x_.session, table_, fk::Offsets(key.columns()), need->values);
  SqlError error = MissingParent(x_.session, table_, key,
                                 fmt::format("{} is not present in table \"{}\".",
                                             shown.empty() ? "Key" : shown, parent->name()));
  if (!defers) co_return std::unexpected(std::move(error));
  co_return co_await fk::DeferViolation(&x_, &table_, &key, need->values, error);
}

}  // namespace coterie::sql
