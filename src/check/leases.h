#pragma once

#include <cstdint>
#include "check/trace.h"

// etcd's leases and Consul's sessions. A call has one action, whose `value` is a number that the
// client chose for the lease.
//
//   grant    Creates the lease. Result: `position` is its TTL in milliseconds.
//   attach   Creates `key`, which the server must delete when the lease ends.
//   renew    Starts the TTL again.
//   read     A linearizable read of the attached `key`.
//   revoke   Ends the lease. It also succeeds if the lease has already ended.
//
// The result of attach, renew and read is in `values`: the lease's number if the server still had
// the lease or the key, and otherwise nothing.
namespace coterie::check {

/// A lease must have ended after two TTLs and this many seconds of service without faults.
inline constexpr std::int64_t kLeaseGraceSeconds = 10;

/// The time until which a successful grant or renewal keeps its lease alive. It allows for the
/// server's clock running slightly faster than the client's.
std::int64_t LeaseGuaranteedUntil(const Call& call, std::int64_t ttl_ms);

/// Finds these anomalies:
///  - "early-expiry": a lease or its key was gone within the TTL of a grant or renewal;
///  - "late-expiry": the final reads still saw the key after the grace period;
///  - "stale": a lease or its key was seen after it had ended.
/// It is undecided unless every attached key was followed to its end, a lease expired, and one was
/// seen alive in the second half of its TTL.
Findings CheckLeases(const Trace& trace, const Expired& expired);

}  // namespace coterie::check
