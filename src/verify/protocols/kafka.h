#pragma once

#include <memory>
#include <set>
#include <string>
#include <vector>
#include "verify/run/target.h"

namespace coterie::verify {

std::vector<WorkloadType> KafkaWorkloads();

/// Performs the sends, polls and reads of check/log.h on the topic Target::scratch, with idempotent
/// producers. It deletes `groups` with the topic. `target` outlives it.
std::unique_ptr<Driver> NewKafkaLogDriver(const Target& target, std::set<std::string> groups);

}  // namespace coterie::verify
