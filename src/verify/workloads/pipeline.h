#pragma once

#include <memory>
#include <string_view>
#include "verify/run/workload.h"

namespace coterie::verify {

/// Each topic has kLogCount partitions. Their names are these prefixes and a number from 0.
inline constexpr std::string_view kPipelineInput = "input-";
inline constexpr std::string_view kPipelineOutput = "output-";

/// Produces inputs, runs transactions, and polls the output, with the actions of check/pipeline.h.
/// One statement consumes from all partitions, so it has an action for each, in their order. A
/// transaction that ends with check::kLogAbort is rolled back.
std::unique_ptr<Generator> NewPipelineGenerator();

}  // namespace coterie::verify
