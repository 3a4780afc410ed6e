#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "check/trace.h"

namespace coterie::check {

// The actions of append-only logs. `key` names a log, whose offsets start at 0.

/// Appends `value`, which no other send appends to that log. `position` is the offset that the
/// server returned. If `positions` has an element, the send may succeed only at that offset, and a
/// rejected call claims that the log ended elsewhere. The sends of one call are atomic, and are
/// stored in their order. Two logs that get the same values from the same calls have one order.
inline constexpr std::string_view kLogSend = "send";
/// Returns the committed records from offset `position` up to, but not including, offset `value`:
/// their `values`, and their offsets in `positions`. It may end before the log does.
inline constexpr std::string_view kLogPoll = "poll";
/// A poll that reached the end of the log. The driver turns one that it cut short into a poll.
inline constexpr std::string_view kLogRead = "read";
/// The last action of a call: the client aborts the transaction, so the call fails.
inline constexpr std::string_view kLogAbort = "abort";

/// Every offset has a record.
inline constexpr std::string_view kLogGapless = "gapless";
/// Transaction markers and aborted records may take up offsets.
inline constexpr std::string_view kLogOrdered = "ordered";

/// Checks that each log has every acknowledged record exactly once, in one order that respects
/// real time. The kinds of anomalies are:
///
///   lost       an acknowledged record is missing
///   partial    only some of a call's records are present
///   duplicate  a record is present twice
///   aborted    a record of a failed or aborted call was read
///   phantom    a record was read that no client had sent
///   reordered  the order contradicts a call, real time, another log or the acknowledged offsets
///   divergent  two polls have different records at one offset
///   skipped    a poll lacks a record that is in its range
///   gap        an offset of a gapless log has no record
///   stale      a read ends before a record that was committed when it began
///   condition  a conditional send was stored at another offset, or was rejected without a conflict
///
/// The result is undecided unless final calls read every log from its start to its end. It takes
/// O(n log n) time. Error kInvalidArgument: there is no such level.
Result<Findings> CheckLogs(const Trace& trace, std::string_view level, const Expired& expired);

}  // namespace coterie::check
