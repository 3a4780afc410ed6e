#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/plan/plan.h"
#include "sql/plan/system_keys.h"

namespace coterie::sql {

/// The rows of a table of pg_catalog, as the session's catalog has it. With `wanted`, rows about
/// other relations may be missing.
Batch SystemRows(const Table& table, Execution& execution,
                 std::optional<std::vector<TablePtr>> wanted = std::nullopt);

/// The rows of system tables that one statement has computed. A correlated subquery or a nested
/// loop scans its table for each outer row.
class SystemRowCache {
 public:
  /// Waits for the rows of the sources that must be waited for. Call it before the others.
  runtime::Task<SqlStatus> Load(const Table* table, Execution* execution);
  /// Valid as long as the cache.
  const Batch& All(const Table& table, Execution& execution);
  /// At least the rows that have one of the key's values. Requires: none of them is 0.
  Batch WithKey(const Table& table, SystemKey key, std::span<const Datum> values,
                Execution& execution);

 private:
  struct IndexedRows {
    Batch Find(int column, std::span<const Datum> values);

    Batch rows;
    /// By column, the positions of the rows that have each value, as text.
    std::map<int, std::multimap<std::string, std::size_t>> indexes{};
  };
  struct Computed {
    std::optional<IndexedRows> all;
    std::optional<IndexedRows> of_no_relation;  // such as those of the built-in types
    bool loaded = false;
    std::size_t keyed_rows = 0;  // that were computed for single keys
  };
  std::map<Oid, Computed> tables_;
};

}  // namespace coterie::sql
