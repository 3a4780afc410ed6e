#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "sql/catalog/catalog.h"
#include "sql/catalog/large_row.h"
#include "sql/run/execution.h"

// How statements read and write rows that are stored in chunks. A page of a table may describe
// thousands of such rows, so a reader loads one at a time, and ends its batch before the next.

namespace coterie::sql {

/// False: a row with these values is not stored in chunks.
bool MayBeLarge(std::span<const Datum> row);

/// Writes the row under its whole key, in chunks if it is large. Error: 54000.
runtime::Task<SqlStatus> PutLargeRow(Execution* execution, const Table* table, std::string key,
                                     const Row* row);
/// Removes the chunks of the row that the key holds now, if it has any.
runtime::Task<SqlStatus> RemoveChunks(Execution* execution, std::string key);

/// An encoded row with at least the first `columns` of a large row, if that needs no chunks.
std::optional<std::string> HeadOfLargeRow(std::string_view stored, std::size_t columns);
/// Replaces the LargeRow in `stored` by an encoded row with at least its first `columns`. At read
/// committed that may be a newer version of the row; false: the row has been deleted since.
runtime::Task<SqlResult<bool>> LoadLargeRow(Execution* execution, std::string* stored,
                                            std::size_t columns = SIZE_MAX);

}  // namespace coterie::sql
