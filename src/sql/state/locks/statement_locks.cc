#include "sql/state/locks/statement_locks.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/inheritance.h"

namespace coterie::sql {

namespace {

using KeyColumnNumbers = google::protobuf::RepeatedField<std::uint32_t>;

/// Follows foreign keys from the tables that a statement writes.
class WriteLockCollector {
 public:
  WriteLockCollector(const Catalog& catalog, LockList* locks) : catalog_(catalog), locks_(*locks) {}

  void Add(TablePtr table, RowAccess access) {
    left_.emplace_back(std::move(table), std::move(access));
    while (!left_.empty()) {
      const auto [next, its_access] = std::move(left_.back());
      left_.pop_back();
      Visit(next, its_access);
    }
  }

 private:
  static const catalog::Column& ColumnAt(const Table& table, std::uint32_t number) {
    return table.stored.columns(static_cast<int>(number) - 1);
  }

  static bool Updates(const RowAccess& access, const Table& table, const KeyColumnNumbers& key) {
    return !access.updated.empty() && std::ranges::any_of(key, [&](std::uint32_t number) {
      const catalog::Column& column = ColumnAt(table, number);
      return column.generated() || access.updated.contains(column.name());
    });
  }

  void Visit(const TablePtr& table, const RowAccess& access) {
    if (table->is_temporary()) return;
    locks_.push_back(RelationLock(table->oid(), access.mode()));
    if (access.mode() != TableLockMode::kRowExclusive) return;
    for (const Oid view : table->stored.inline_views())
      locks_.push_back(RelationLock(view, TableLockMode::kRowExclusive));
    for (const catalog::ForeignKey& key : table->stored.foreign_keys()) {
      if (access.inserts || Updates(access, *table, key.columns()))
        locks_.push_back(RelationLock(key.table(), TableLockMode::kRowShare));
    }
    if (!access.deletes && access.updated.empty()) return;
    VisitReferences(*table, access);
    for (const TablePtr& above : PartitionAncestors(catalog_, *table))
      VisitReferences(*above, access);
  }

  void VisitReferences(const Table& parent, const RowAccess& access) {
    for (const TablePtr& child : catalog_.ReferencingTables(parent.oid())) {
      for (const catalog::ForeignKey& key : child->stored.foreign_keys()) {
        if (key.table() != parent.oid()) continue;
        if (access.deletes) FollowAction(child, key, /*deletes=*/true);
        if (Updates(access, parent, key.references())) FollowAction(child, key, /*deletes=*/false);
      }
    }
  }

  void FollowAction(const TablePtr& child, const catalog::ForeignKey& key, bool deletes) {
    if (!followed_.emplace(&key, deletes).second) return;
    left_.emplace_back(child, AccessOfAction(*child, key, deletes));
  }

  const Catalog& catalog_;
  LockList& locks_;
  std::vector<std::pair<TablePtr, RowAccess>> left_;
  std::set<std::pair<const catalog::ForeignKey*, bool>> followed_;
};

RowAccess RowAccessOf(const Table& table, const TableUse& use) {
  const Privileges needed = use;
  // FOR UPDATE needs the privilege, but names no column.
  RowAccess access{.inserts = (needed & privilege::kInsert) != 0,
                   .deletes = (needed & privilege::kDelete) != 0,
                   .locks = (needed & privilege::kUpdate) != 0};
  const auto add = [&](int column) { access.updated.insert(table.stored.columns(column).name()); };
  use.own.updated.ForEach(add);
  for (const RelationNeeds& needs : use.of_owners) needs.updated.ForEach(add);
  return access;
}

}  // namespace

TableLockMode RowAccess::mode() const {
  if (inserts || deletes || !updated.empty()) return TableLockMode::kRowExclusive;
  return locks ? TableLockMode::kRowShare : TableLockMode::kAccessShare;
}

RowAccess AccessOfAction(const Table& child, const catalog::ForeignKey& key, bool deletes) {
  const std::string& action = deletes ? key.on_delete() : key.on_update();
  RowAccess access{.deletes = deletes && action == "c", .locks = true};
  if (!access.deletes && (action == "c" || action == "n" || action == "d")) {
    for (const std::uint32_t number : key.columns())
      access.updated.insert(child.stored.columns(static_cast<int>(number) - 1).name());
  }
  return access;
}

StatementLocks LocksOfStatement(const Catalog& catalog, const TableUses& uses) {
  StatementLocks locks;
  WriteLockCollector collector(catalog, &locks.named);
  for (const auto& [oid, use] : uses) {
    TablePtr table = catalog.Find(oid);
    if (table == nullptr) continue;
    RowAccess access = RowAccessOf(*table, use);
    if (Privileges{use} != privilege::kInsert && catalog.HasChildren(oid))
      locks.parents.push_back(RelationLock(oid, access.mode()));
    collector.Add(std::move(table), std::move(access));
  }
  return locks;
}

LockList LocksOfDescendant(const Catalog& catalog, Oid root, Oid table, const RowAccess& access) {
  LockList locks;
  TablePtr found = catalog.Find(table);
  if (found == nullptr || found->is_temporary()) return locks;
  for (const TablePtr& above : PartitionAncestors(catalog, *found)) {
    if (above->oid() == root || table == root) break;
    locks.insert(locks.begin(), RelationLock(above->oid(), access.mode()));
  }
  WriteLockCollector(catalog, &locks).Add(std::move(found), access);
  return locks;
}

}  // namespace coterie::sql
