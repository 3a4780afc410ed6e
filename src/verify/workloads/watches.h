#pragma once

#include <memory>
#include <string_view>
#include "check/watches.h"
#include "verify/run/workload.h"

namespace coterie::verify {

/// How long a driver waits for a change before a watch returns without one.
inline constexpr Duration kVerifyWatchWait = 1s;

/// Half of the clients write. The others watch, and from time to time resume on another node.
/// `driver` implements check/watches.h, and fails with kCompacted if a watch cannot resume.
Workload WatchWorkload(std::unique_ptr<Driver> driver, check::WatchDelivery delivery);

/// The levels are "events" and "states". Error kInvalidArgument: it is another one.
Result<check::Findings> CheckWatchTrace(const check::Trace& trace, std::string_view level,
                                        const check::Expired& expired);

}  // namespace coterie::verify
