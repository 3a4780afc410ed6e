#pragma once

#include <cstdint>

#include "check/final_reads.h"
#include "check/trace.h"

namespace coterie::check {

/// Checks sets, each element by itself, so a read need not be atomic. The actions are:
/// - "add" inserts `value`, which is positive and is added to `key` only once.
/// - "remove" removes `value`, once, after its addition was acknowledged.
/// - A function that starts with "update" changes how an added `value` is stored, and keeps it.
/// - "read" returns the elements in `values`, in any order and with any repetitions.
///
/// If the reply to a removal or an update tells whether it found the element, `position` is 1 or 0.
///
/// The anomalies are "lost", "phantom", "duplicate", "stale", "diverged" and "wrong-reply". The
/// work is the number of a key's reads times the number of its elements.
Findings CheckSets(const Trace& trace, Visibility visibility, const Expired& expired);

/// A counter's increments are different powers of 4. Each digit of the sum in that base then tells
/// how often one increment was applied, which makes the counter a set.
inline constexpr int kCounterIncrementsMax = 30;
constexpr std::int64_t CounterIncrement(int number) { return std::int64_t{1} << (2 * number); }

/// Checks counters, with the anomalies of sets. The actions are:
/// - "add" adds `value`, a CounterIncrement that `key` gets only once. If the reply has the new
///   sum, `position` is that. It must be as fresh as a read at kLinearizable and kRegular.
/// - "read" returns the sum in `value`; nullopt is 0.
Findings CheckCounters(const Trace& trace, Visibility visibility, const Expired& expired);

}  // namespace coterie::check
