#pragma once

#include <atomic>
#include <cstdint>

namespace coterie::runtime {

/// What a demo's fault adds to the wall clock of this process. The clock's error bound grows by as
/// much, so the true time stays within it.
inline std::atomic<std::int64_t> injected_clock_offset_ns = 0;

}  // namespace coterie::runtime
