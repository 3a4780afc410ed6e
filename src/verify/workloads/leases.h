#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include "verify/run/workload.h"

namespace coterie::verify {

/// The TTL that drivers ask for. It is etcd's shortest.
inline constexpr Duration kVerifyLeaseTtl = 2s;

/// A call of check/leases.h or check/locks.h.
check::Call LeaseCall(std::string f, std::int64_t lease, std::string key = "");

/// Each client keeps a few leases with a key each. It renews some, revokes some and abandons the
/// rest, and reads each key until it is gone. `driver` implements check/leases.h.
Workload LeaseWorkload(std::unique_ptr<Driver> driver);

/// The only level is "ttl". Error kInvalidArgument: it is another one.
Result<check::Findings> CheckLeaseTrace(const check::Trace& trace, std::string_view level,
                                        const check::Expired& expired);

}  // namespace coterie::verify
