#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// Every workload. The first one that suits a keyspace is the one that a report's top-level fields
/// describe.
const std::vector<WorkloadType>& Catalog();

}  // namespace coterie::verify
