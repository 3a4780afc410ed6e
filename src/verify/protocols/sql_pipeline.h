#pragma once

#include "verify/run/target.h"

namespace coterie::verify {

/// SQL transactions between two topics, which Kafka clients write and read. Requires: the target
/// has Kafka endpoints.
Workload SqlPipelineWorkload(const Target& target);

}  // namespace coterie::verify
