#pragma once

#include <memory>
#include <string_view>
#include "verify/run/workload.h"

namespace coterie::verify {

/// How long a driver waits for a lock before it rejects the call.
inline constexpr Duration kVerifyLockWait = 1s;

/// Clients compete for two locks and hold them briefly. One client abandons a third lock whenever
/// it gets it, so that only the end of its lease frees it. `driver` implements check/locks.h.
Workload LockWorkload(std::unique_ptr<Driver> driver);

/// The only level is "exclusive". Error kInvalidArgument: it is another one.
Result<check::Findings> CheckLockTrace(const check::Trace& trace, std::string_view level,
                                       const check::Expired& expired);

}  // namespace coterie::verify
