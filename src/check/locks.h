#pragma once

#include "check/trace.h"

// Locks that are held under a lease. A call has one action, whose `value` is the lease's number.
//
//   grant, revoke   As in check/leases.h.
//   acquire         Takes the lock `key`, or is rejected if another client keeps it. Result:
//                   `position` is the fencing token, unless the lock was gone before it was read.
//   release         Frees the lock `key`. Result: `values` has the lease's number if the lease
//                   still held the lock, and otherwise nothing.
//
// A lease is used for one acquisition. Its client is certain to hold the lock from the response to
// acquire until it begins to release or revoke, or until the TTL has passed.
namespace coterie::check {

/// Finds these anomalies:
///  - "two-holders": two clients were certain to hold one lock at the same time;
///  - "fencing-token": a holder's token is not above that of the previous holder;
///  - "lost": a client that was certain to hold a lock did not.
/// It is undecided unless a client had to wait for a lock, and a final call acquired one.
Findings CheckLocks(const Trace& trace, const Expired& expired);

}  // namespace coterie::check
