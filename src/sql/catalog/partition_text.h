#pragma once

#include <string>

#include "sql/catalog/names.h"

/// Partitions as pg_dump and psql read them.
namespace coterie::sql {

/// "RANGE (a, lower(b))". Requires: the table is partitioned.
std::string PartitionKeyText(const Catalog& catalog, const Table& table, const CatalogNames& names);
/// "FOR VALUES FROM (1) TO (10)" or "DEFAULT". Requires: the table is a partition.
std::string PartitionBoundText(const Catalog& catalog, const Table& partition,
                               const TextStyle& style);
/// The condition that holds for its rows and is never NULL, with those of the partitions above it;
/// "": it accepts any row.
std::string PartitionConstraintText(const Catalog& catalog, const Table& partition,
                                    const CatalogNames& names, const TextStyle& style);

}  // namespace coterie::sql
