#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/run/index/row_entries.h"

// An index whose expressions may change their results (IndexDrift) keeps a *value record* for each
// of its rows: the values that the row's entries were made from. Entries are removed by that record
// and not by evaluating the expressions again, so none outlasts its row. A row without a record has
// no entries. Only the holder of a row's lock writes its record.

namespace coterie::sql {

/// What one index has of a row.
struct ValueRecord {
  std::optional<Row> values{};  ///< of its parts; nullopt: the row is not in the index
  std::size_t chunks = 1;       ///< the keys to remove with it
};
using ValueRecords = std::map<const catalog::Index*, ValueRecord>;

/// `row_key`: behind the table's prefix.
std::string ValueRecordKey(const catalog::Index& index, std::string_view row_key,
                           std::size_t chunk = 0);
/// The chunks of a record, in order.
std::vector<IndexPair> EncodeValueRecord(const TableRules::Entry& rule, std::string_view row_key,
                                         Row values);

/// Reads the records of one table's rows. Errors: XX001, and those of Work::GetMany.
class ValueRecordReader {
 public:
  /// Both outlive it. `snapshot` null: it reads the latest records.
  explicit ValueRecordReader(Execution& x, Snapshot* snapshot = nullptr)
      : x_(x), snapshot_(snapshot) {}

  /// The next Read for each index fetches the records of all these rows. Requires: no other
  /// transaction changes one of them between then and its own Read.
  void Expect(std::vector<std::string> row_keys);
  runtime::Task<SqlResult<ValueRecord>> Read(const TableRules::Entry* rule, const Row* row,
                                             std::string row_key);

 private:
  runtime::Task<SqlResult<std::optional<std::string>>> FirstChunk(const catalog::Index* index,
                                                                  std::string row_key);

  Execution& x_;
  Snapshot* const snapshot_;
  std::vector<std::string> expected_;
  std::map<const catalog::Index*, std::map<std::string, std::optional<std::string>>> fetched_;
};

}  // namespace coterie::sql
