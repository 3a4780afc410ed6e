#pragma once

#include <cstdint>

#include "runtime/task.h"
#include "sql/error.h"

namespace coterie::sql {

class Database;

struct IndexerStep {
  std::uint64_t records = 0;  ///< pending ones that it has removed
  bool has_more = false;
  bool is_taken = false;  ///< another reactor is in a step, so this one has done nothing
};

/// In one transaction, moves some pending records of a vector index into its partitions, splits
/// those that have become too large, and dissolves those that have become too small.
runtime::Task<SqlResult<IndexerStep>> RunIndexerStep(Database* database, std::uint32_t storage);

}  // namespace coterie::sql
