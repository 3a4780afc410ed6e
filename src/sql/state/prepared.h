#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "sql/catalog/catalog.h"
#include "sql/state/work.h"

namespace coterie::sql {

/// As many transactions may be prepared at a time: max_prepared_transactions.
inline constexpr std::size_t kPreparedMax = 100;

/// A transaction that was prepared, and neither committed nor rolled back since.
struct PreparedTransaction {
  std::string key;  ///< in the keyspace
  std::string gid;
  std::string owner;
  std::int64_t since = 0;  ///< as timestamptz
  std::uint32_t number = 0;
  std::set<std::uint32_t> storages;  ///< that it writes to
};

/// What its record says of it beside what it writes.
std::string EncodePrepared(const std::string& gid, const std::string& owner, std::int64_t since);
/// `gid`: the one of that name, if there is one; null: all. Error: XX001.
runtime::Task<SqlResult<std::vector<PreparedTransaction>>> ListPrepared(Work* work,
                                                                        const std::string* gid);

/// Error: 55006, one of them has written to the table.
SqlStatus CheckNotPrepared(const Table& table, const std::vector<PreparedTransaction>& prepared);

}  // namespace coterie::sql
