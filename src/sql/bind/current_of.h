#pragma once

#include <vector>

#include "sql/bind/scope.h"

namespace coterie::sql {

/// Prepares a cursor's query for WHERE CURRENT OF, and returns the tables that it may name: those
/// that the query locks, or the only table of a plain scan. For each of them, two outputs that are
/// not in `columns` are appended: the row's key, and the OID of the table that has the row.
std::vector<Oid> AddRowKeys(Query* query);

}  // namespace coterie::sql
