#pragma once

#include <map>
#include <memory>
#include <vector>

#include "sql/catalog/inheritance.h"
#include "sql/catalog/partition_map.h"
#include "sql/expr/expression.h"

namespace coterie::sql {

/// A table with the tables above and below it, as one statement's catalog has them. It looks at
/// only those that it is asked for, so its cost does not grow with the number of partitions. It
/// belongs to one session.
class TableTree {
 public:
  /// Null: the table is neither partitioned nor a partition, and has no children.
  static std::shared_ptr<const TableTree> Of(const CatalogPtr& catalog, const TablePtr& root);
  TableTree(CatalogPtr catalog, TablePtr root)
      : catalog_(std::move(catalog)), root_(std::move(root)) {}

  const Catalog& catalog() const { return *catalog_; }
  const TablePtr& root() const { return root_; }

  struct Member {
    TablePtr table;
    ColumnMap columns;  ///< from the root to it
  };
  /// Valid as long as the tree. Requires: it is the root or a descendant.
  const Member& MemberOf(Oid table) const;
  /// The same for the `tableoid` that a scan of the tree gave.
  const Member& MemberOf(const Datum& table) const {
    return MemberOf(static_cast<Oid>(table.integer()));
  }

  struct Partitioning {
    std::shared_ptr<const PartitionMap> map;
    std::vector<ExprPtr> key;  ///< over a row of the root
    bool is_outdated = false;  ///< an earlier release may have put rows into other partitions
  };
  /// The cache of PartitioningOf (bind/partitioning.h). Null: the table's key is not bound yet.
  const Partitioning* FindPartitioning(Oid table) const {
    const auto known = partitionings_.find(table);
    return known == partitionings_.end() ? nullptr : &known->second;
  }
  const Partitioning* AddPartitioning(Oid table, Partitioning bound) const {
    return &partitionings_.emplace(table, std::move(bound)).first->second;
  }

 private:
  const CatalogPtr catalog_;
  const TablePtr root_;
  mutable std::map<Oid, Member> members_;
  mutable std::map<Oid, Partitioning> partitionings_;
};
using TableTreePtr = std::shared_ptr<const TableTree>;

}  // namespace coterie::sql
