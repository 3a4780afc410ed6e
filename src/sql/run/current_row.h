#pragma once

#include "sql/plan/expression.h"

/// The functions behind WHERE CURRENT OF (bind/current_of.h). Statements cannot name them.
namespace coterie::sql {

/// Takes a record of a primary key's values, and gives the row's key.
const SessionFunction& RowKeyFunction();

/// Takes a cursor's name, a table, and whether its descendants count. Locks the current row, and
/// gives a record of its latest columns, its key and its table's OID, or NULL if that row is gone.
/// Errors: 34000, 24000.
const SessionFunction& CurrentRowFunction();

}  // namespace coterie::sql
