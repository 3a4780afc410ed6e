#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "sql/plan/write.h"
#include "sql/run/execution.h"
#include "sql/run/index/value_records.h"
#include "sql/types/inverted/key_scheme.h"

namespace coterie::sql {

class SortedEntries;
class Sorter;

/// The keys of a value, sorted, distinct and shortened as an index stores them. A NULL has none,
/// unless it is a scalar. It leaves the reactor for a large value. Errors: those of the scheme.
runtime::Task<SqlResult<std::vector<std::string>>> KeysOfValue(Execution* execution,
                                                               const KeyScheme* scheme, Oid type,
                                                               Datum value);

/// The record that tells a vector index that a row has gained or lost this value. The caller must
/// write it. Requires: the index has a MetricOfIndex.
IndexPair PendingRecordOf(Execution& x, const TableRules::Entry& rule, const Datum& value,
                          std::string_view row_key, bool adds);

/// A row as it is before or after a change.
struct IndexedRow {
  const Row* row = nullptr;  ///< null: there is none
  std::string_view key{};    ///< behind the table's prefix
  /// For the indexes that record values. One that is missing here stays as it is.
  const ValueRecords* records = nullptr;
};

/// Writes and removes the value records, and those entries of inverted indexes that differ between
/// two versions of a row, and flushes the transaction as needed. It takes no locks: only the holder
/// of a row's lock writes its entries. If they are given, `added` takes the new ones as in
/// TableWriter::Index, and `removed` the old ones.
runtime::Task<SqlStatus> WriteInvertedEntries(Execution* execution, const TableRules* rules,
                                              IndexedRow before, IndexedRow after,
                                              Sorter* added = nullptr,
                                              SortedEntries* removed = nullptr);

}  // namespace coterie::sql
