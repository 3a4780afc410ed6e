#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// Registers, locks, leases and watches over etcd's API.
std::vector<WorkloadType> EtcdWorkloads();

}  // namespace coterie::verify
