#pragma once

#include <vector>

#include "verify/run/target.h"

namespace coterie::verify {

/// List-append transactions with MULTI and WATCH.
std::vector<WorkloadType> RedisMultiWorkloads();

}  // namespace coterie::verify
