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

/// The tag of a destination that stands for the requests which a rule refuses. No instance is in
/// it.
inline constexpr char kRefusedTag[] = "!refused";
/// As ResolveSplit, for the requests of one caller. The shares that MayFollow does not permit go to
/// kRefusedTag, and so does everything if the split cannot be resolved. It applies the failover of
/// each policy on the way.
Split ResolveSplitFor(const Registry& registry, const std::string& caller,
                      const std::string& service, const Split& split);
/// Whether requests of `caller` to `service` may be copied to `mirror`.
bool MayMirror(const Registry& registry, const std::string& caller, const std::string& service,
               const Target& mirror);

/// Checks the policy that `service` has in the registry against the other services.
/// Error kInvalidArgument.
Status CheckReferences(const Registry& registry, const std::string& service);

}  // namespace coterie::mesh
