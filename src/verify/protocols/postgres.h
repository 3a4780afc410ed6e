#pragma once

#include <string>
#include <vector>

#include "verify/run/target.h"

namespace coterie::verify {

/// Transactions at each isolation level, snapshots, foreign keys, migrations, and a pipeline.
std::vector<WorkloadType> PostgresWorkloads();

/// The keys at which to split a new database, so that its first three tables are in different
/// shards.
std::vector<std::string> SqlTableBoundaries();

}  // namespace coterie::verify
