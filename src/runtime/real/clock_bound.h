#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "runtime/real/wall_clock.h"

namespace coterie::runtime {

/// What a segment of the ClockBound daemon (version 2) says of the system's date at `monotonic_ns`
/// [ClockBound]. Not synchronized: it is no such segment, is half written, has not been written
/// for too long, or the daemon does not know.
ClockDiscipline DecodeClockBound(std::string_view segment, std::int64_t monotonic_ns);

/// The same of the file at `path`, now. That is shared memory: reading it waits for no disk.
ClockDiscipline AskClockBound(const std::string& path);

}  // namespace coterie::runtime
