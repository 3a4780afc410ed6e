#pragma once

#include <vector>

#include "verify/run/target.h"

namespace coterie::verify {

/// List-append transactions in SQL, at each isolation level.
std::vector<WorkloadType> PostgresWorkloads();

}  // namespace coterie::verify
