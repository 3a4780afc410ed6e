#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "sql/plan/table_scan.h"
#include "sql/run/index/row_entries.h"

// An index that was built before format version 12 has no value records. If its expressions change
// their results, a writer misses the entries that it should remove. Scans and constraints therefore
// compare the entries of such an index with their rows.

namespace coterie::sql {

/// Removes an entry of a unique index or an EXCLUDE constraint if its row no longer has it. False:
/// the key stays taken. It reads the whole index if only that can tell. Errors: those of LockKeys
/// and of the expressions.
runtime::Task<SqlResult<bool>> RemoveIfStale(Execution* x, const Table* table,
                                             const TableRules::Entry* rule, IndexPair entry);

/// Lets a scan of a B-tree return each row once.
class StaleEntryFilter {
 public:
  enum class Verdict : std::uint8_t {
    kCurrent,   ///< the row computes to this entry
    kRecheck,   ///< the entry stands for its row, but does not tell which conditions hold
    kRepeated,  ///< another entry stands for the row
  };

  /// Both outlive it. Requires: the scan has a stale_rule.
  StaleEntryFilter(const TableScan& scan, Execution& x);

  /// `entry`: the entry's value. `stored`: its whole row. `tag`: each may have the row once.
  /// Errors: 53200, and those of the expressions.
  runtime::Task<SqlResult<Verdict>> Judge(const std::string* entry, const std::string* stored,
                                          std::size_t tag);

 private:
  const Table& table_;
  TableRules::Entry rule_;
  Execution& x_;
  Memory memory_;
  std::set<std::pair<std::size_t, std::string>> rechecked_;  // by tag and row key
};

}  // namespace coterie::sql
