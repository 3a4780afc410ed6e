#pragma once

#include <functional>
#include <string>

#include "sql/catalog/names.h"

/// Partitions as pg_dump and psql read them.
namespace coterie::sql {

/// "RANGE (a, lower(b))". `shown`: the table's key, as ShownPartitionKey (print/) gives it.
std::string PartitionKeyText(const Table& table, const catalog::PartitionKey& shown,
                             const CatalogNames& names);
/// "FOR VALUES FROM (1) TO (10)" or "DEFAULT". Requires: the table is a partition.
std::string PartitionBoundText(const Catalog& catalog, const Table& partition,
                               const TextStyle& style);
/// The condition that holds for its rows and is never NULL, with those of the partitions above it;
/// "": it accepts any row.
std::string PartitionConstraintText(
    const Catalog& catalog, const Table& partition, const CatalogNames& names,
    const TextStyle& style, const std::function<catalog::PartitionKey(const Table&)>& show_key);

}  // namespace coterie::sql
