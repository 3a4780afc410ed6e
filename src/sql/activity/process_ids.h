#pragma once

#include <cstdint>

// A process ID is its node's number in millions, plus a number within that node. Numbers of nodes
// repeat after 2,146, so that the ID fits in 31 bits.

namespace coterie::sql {

inline constexpr std::int32_t kProcessesOfNode = 1'000'000;
/// The numbers from 1 to below this one are for connections of the PostgreSQL protocol, and the
/// rest for other sessions.
inline constexpr std::int32_t kConnectionProcesses = 900'000;

/// What the node's process IDs count from.
constexpr std::int32_t ProcessBaseOfNode(std::uint64_t node) {
  constexpr std::uint64_t kNodeNumbers = 2146;
  return static_cast<std::int32_t>(((node - 1) % kNodeNumbers) + 1) * kProcessesOfNode;
}
constexpr std::int32_t BaseOfProcess(std::int32_t process) {
  return process - (process % kProcessesOfNode);
}

}  // namespace coterie::sql
