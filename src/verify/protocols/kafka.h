#pragma once

#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

std::vector<WorkloadType> KafkaWorkloads();

}  // namespace coterie::verify
