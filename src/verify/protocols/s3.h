#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// Conditional writes and listings over S3's protocol.
std::vector<WorkloadType> S3Workloads();

}  // namespace coterie::verify
