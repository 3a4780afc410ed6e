#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sql/logical/write_command.h"
#include "sql/run/execution.h"

namespace coterie::sql {

/// A key of an index's storage, with its value.
struct IndexPair {
  std::string key;
  std::string value;
};

/// The values of the index's parts; nullopt: its predicate leaves the row out. Errors: those of the
/// expressions.
runtime::Task<SqlResult<std::optional<Row>>> ComputeIndexValues(Execution* x,
                                                                const TableRules::Entry* rule,
                                                                const Row* row);

/// The row's entry in a B-tree or an EXCLUDE constraint. `row_key`: behind the table's prefix.
IndexPair OrderedEntryOf(const Table& table, const TableRules::Entry& rule, const Row& row,
                         std::string_view row_key, Row values);

/// Whether two versions of a row agree in all columns that the expression reads.
bool HaveSameInputs(const Table& table, const Expr& expression, const Row& a, const Row& b);
/// The same for all that an index reads or includes.
bool HaveSameInputs(const Table& table, const TableRules::Entry& rule, const Row& a, const Row& b);

}  // namespace coterie::sql
