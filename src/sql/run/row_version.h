#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "sql/catalog/catalog.h"
#include "sql/run/execution.h"

// A row's version is its xmin: a number that its last writer drew. From format version 12 on it
// follows the row's values in four bytes, which readers of the values never reach. Unlike a
// transaction ID it costs no request, and has no order.

namespace coterie::sql {

/// The version of the rows that the transaction writes now; 0: the cluster stores none yet.
std::uint32_t OwnRowVersion(Execution& x);

/// Appends the row as the transaction stores it. `row` begins with all columns of the table.
void AppendStoredRow(Execution& x, const Table& table, const Row& row, std::string& out);
std::string EncodeStoredRow(Execution& x, const Table& table, const Row& row);

/// The xmin of a stored row. One without a version gets a hash of its values. Requires: it is no
/// LargeRow. Error: XX001.
SqlResult<Datum> VersionOfRow(const Table& table, std::string_view stored);

}  // namespace coterie::sql
