#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// Registers, sets and counters over Redis's protocol.
std::vector<WorkloadType> RedisWorkloads();

}  // namespace coterie::verify
