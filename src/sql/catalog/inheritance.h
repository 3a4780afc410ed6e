#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"

/// Tables that descend from others: partitions, and the children of INHERITS.
namespace coterie::sql {

/// Matches the columns of a table with those of a descendant by name. The descendant may have them
/// in another order, and either may have dropped columns.
class ColumnMap {
 public:
  ColumnMap(const Table& ancestor, const Table& descendant);

  /// Whether a row of one is a row of the other as it is.
  bool is_identity() const { return identity_; }
  /// Whether the descendant has columns of its own, which a row of the ancestor lacks.
  bool hides_columns() const { return hides_; }
  /// The descendant's column for one of the ancestor, both from 0; -1: it is dropped.
  int Down(int column) const { return down_[static_cast<std::size_t>(column)]; }

  /// The descendant's own columns come from `own`, a row of it, or else are NULL.
  Row ToDescendant(Row row, const Row* own = nullptr) const;
  Row ToAncestor(Row row) const;

 private:
  std::vector<int> down_;
  std::size_t width_;  // of the descendant
  bool identity_ = true;
  bool hides_ = false;
};

/// The table and all tables below it, each once and after all of its parents among them.
std::vector<TablePtr> TableAndDescendants(const Catalog& catalog, const TablePtr& table);
/// The partitioned tables above a partition, the nearest first; none for any other table.
std::vector<TablePtr> PartitionAncestors(const Catalog& catalog, const Table& table);

/// As pg_partition_ancestors: a table or an index and those above it, the nearest first. None: it
/// is neither partitioned nor a partition.
std::vector<Oid> PartitionPathOf(const Catalog& catalog, Oid relation);
/// The rows of pg_partition_tree for a table or an index: relid, parentrelid, isleaf and level.
std::vector<Row> PartitionTreeRows(const Catalog& catalog, Oid relation);

/// Whether a foreign key references the table, a partitioned table above it, or a descendant.
bool TreeIsReferenced(const Catalog& catalog, const TablePtr& table);

/// How many parents of the table have the column, as pg_attribute.attinhcount.
int InheritedCount(const Catalog& catalog, const catalog::Relation& table,
                   const catalog::Column& column);
/// The same for a check, as pg_constraint.coninhcount.
int InheritedCount(const Catalog& catalog, const catalog::Relation& table,
                   const catalog::Check& check);

/// The number that column `number` of `from` has in `to`, both from 1; 0: `to` lacks it.
std::uint32_t MapColumn(const catalog::Relation& from, std::uint32_t number,
                        const catalog::Relation& to);
/// A foreign key that references the partitioned table `referenced`, as if it referenced one of
/// that table's partitions.
catalog::ForeignKey KeyOntoPartition(catalog::ForeignKey key, const Table& referenced,
                                     const Table& partition);

}  // namespace coterie::sql
