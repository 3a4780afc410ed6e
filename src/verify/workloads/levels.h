#pragma once

#include <string>
#include <string_view>
#include "check/final_reads.h"
#include "verify/run/target.h"

// The levels of registers, sets and counters are the read levels of keyspaces, and these two.
namespace coterie::verify {

/// A read reflects every update that was acknowledged before it began, as with overlapping quorums.
inline constexpr std::string_view kRegularLevel = "regular";
/// The endpoints converge, but acknowledged updates may be lost.
inline constexpr std::string_view kLossyLevel = "lossy";

/// `sequential` and `causal` give the visibility of `session`. Error kInvalidArgument.
Result<check::Visibility> ParseVisibility(std::string_view level);

/// The target's read level, or kLossyLevel in place of `eventual` if it may lose writes.
std::string LevelOf(const Target& target);

/// A workload without a generator. Its sessions move only if the level does not depend on them.
Workload WorkloadAtLevel(std::string checker, std::string level, std::unique_ptr<Driver> driver);

}  // namespace coterie::verify
