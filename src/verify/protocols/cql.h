#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// Registers, sets and counters over Cassandra's native protocol, at its consistency levels.
std::vector<WorkloadType> CqlWorkloads();

}  // namespace coterie::verify
