#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// Registers, locks, sessions and blocking queries over Consul's HTTP API.
std::vector<WorkloadType> ConsulWorkloads();

}  // namespace coterie::verify
