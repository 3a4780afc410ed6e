#pragma once

#include <optional>

#include "check/final_reads.h"
#include "check/history.h"
#include "check/trace.h"

// Traces of registers. Values are positive, and none is written twice. The actions are:
// - "read" returns the value in `value`; nullopt if the key has none. If the driver stores
//   each write in several keys at once, `values` has what each of those held, with 0 for nothing.
// - "write" writes `value`. If the reply has the replaced value, `position` is that, or 0 for none.
// - "cas" writes `value` if the key holds `values[0]`, or has no value if `values` is empty. The
//   call succeeds either way, and returns in `position` 1 if it wrote and 0 if it did not.
namespace coterie::check {

/// Whether the call is a "write" or a "cas" that is known to have written.
bool WroteRegister(const Call& call);

/// The same calls at the same indexes, for the checkers of consistency levels. nullopt: a call is
/// not one of a register.
std::optional<History> RegistersAsHistory(const Trace& trace);

/// Finds final reads that have "diverged", writes that were "lost", reads of half a write
/// ("fractured"), a "cas" that finds a value before any write ("wrong-reply") and, at kRegular
/// only, reads that are "stale". It relies on no clock of the server: a write supersedes only the
/// absence of a value and the value that its session read or wrote last. Requires:
/// RegistersAsHistory accepts `trace`.
Findings CheckRegisterConvergence(const Trace& trace, Visibility visibility);

}  // namespace coterie::check
