#pragma once

#include <atomic>
#include <cstdint>

namespace coterie::runtime {

/// Counts the calls of File::WriteAndSync, which is how logs are written, on all reactors of this
/// process. Work that yields to them subtracts those that it causes itself. Simulated disks do not
/// count, so that their runs stay deterministic.
inline std::atomic<std::int64_t>& LogSyncs() {
  static constinit std::atomic<std::int64_t> count = 0;
  return count;
}

}  // namespace coterie::runtime
