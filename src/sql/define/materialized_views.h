#pragma once

#include "sql/catalog/catalog.h"
#include "sql/catalog/privileges.h"

namespace coterie::sql {

/// Before a statement runs. Error: 55000, it reads a materialized view that was created or
/// refreshed WITH NO DATA.
SqlStatus CheckPopulated(const Catalog& catalog, const TableUses& uses);

}  // namespace coterie::sql
