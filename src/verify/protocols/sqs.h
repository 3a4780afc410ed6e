#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

/// A standard queue and a FIFO queue, over the JSON protocol of Amazon SQS.
std::vector<WorkloadType> SqsWorkloads();

}  // namespace coterie::verify
