#pragma once

#include <cstdint>

#include "check/history.h"
#include "check/verdict.h"

namespace coterie::check {

/// What a client may rely on wherever it is served [Session-Guarantees §3]; flags.
enum Guarantees : std::uint8_t {
  kReadYourWrites = 1,     ///< a read sees what its session wrote before
  kMonotonicReads = 2,     ///< and what earlier reads of the session saw
  kMonotonicWrites = 4,    ///< whoever sees a write sees those before it of the same session
  kWritesFollowReads = 8,  ///< and what that session had seen when it wrote
  /// All of them at once: nobody sees an effect without its causes.
  kCausal = 15,
  /// A write replaces the values of its key that its session wrote or read before. Without it, a
  /// server satisfies the first two by ordering every new write first. kCausal implies it.
  kOrderedWrites = 16,
};

/// Whether there are one order of all writes and, for each read, a set of writes that it sees, such
/// that each read shows the last write to its key of those, and the sets and the order are as the
/// guarantees say. The least sets are the ones to try, so the answer is exact. With kCausal it is
/// causal convergence [Causal-Checking]. A process is a session. Of histories of registers to
/// which no value is written twice; others are unknown. O(n²) of the operations.
Verdict CheckGuarantees(const History& history, std::uint8_t guarantees);

}  // namespace coterie::check
