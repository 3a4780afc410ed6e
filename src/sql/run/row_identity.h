#pragma once

#include "sql/plan/expression.h"

// A row's ctid is made of its whole key, because 48 bits could not tell all rows apart.

namespace coterie::sql {

/// (a record of the primary key's values) gives the ctid; NULL for the missing row of an outer
/// join.
const SessionFunction& TidOfPrimaryKeyFunction();
/// (the stored key) gives the ctid.
const SessionFunction& TidOfKeyFunction();
/// (ctid, percentage, a number for the scan [, the seed of REPEATABLE]) tells whether TABLESAMPLE
/// takes the row. Errors: 2202H, 2202G.
const SessionFunction& SampleFunction();
/// () gives the xmin of a system table's rows, which changes whenever any of them does.
const SessionFunction& CatalogVersionFunction();

}  // namespace coterie::sql
