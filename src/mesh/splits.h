#pragma once

#include <cstdint>
#include <string>
#include "mesh/registry.h"

namespace coterie::mesh {

inline constexpr std::uint32_t kSplitTotal = 1'000'000;

/// Where a split of `service` finally sends requests, with weights that sum to about kSplitTotal. A
/// destination that is another service without a tag follows that service's own default split.
/// Error kInvalidArgument: they form a cycle, or are too many.
Result<Split> ResolveSplit(const Registry& registry, const std::string& service,
                           const Split& split);

/// Checks the policy that `service` has in the registry against the other services.
/// Error kInvalidArgument.
Status CheckReferences(const Registry& registry, const std::string& service);

}  // namespace coterie::mesh
