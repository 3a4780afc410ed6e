#pragma once

#include <set>
#include <string>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/catalog/privileges.h"
#include "sql/state/locks/lock_request.h"

namespace coterie::sql {

/// What a statement does to the rows of a table.
struct RowAccess {
  bool inserts = false;
  bool deletes = false;
  bool locks = false;  ///< FOR UPDATE and its like
  /// By name, which is the same in partitions and children.
  std::set<std::string> updated{};

  TableLockMode mode() const;
};

/// What a foreign key of `child` does there when a referenced row is deleted, or else updated.
RowAccess AccessOfAction(const Table& child, const catalog::ForeignKey& key, bool deletes);

/// The table locks of a query or of a change of rows.
struct StatementLocks {
  /// On the relations that it names, their inline views, and the tables that its foreign keys check
  /// or change.
  LockList named{};
  /// Those among them whose partitions or children it may scan.
  LockList parents{};
};

StatementLocks LocksOfStatement(const Catalog& catalog, const TableUses& uses);

/// The same for a partition or a child that a statement on `root` has reached, with the partitioned
/// tables between the two.
LockList LocksOfDescendant(const Catalog& catalog, Oid root, Oid table, const RowAccess& access);

}  // namespace coterie::sql
