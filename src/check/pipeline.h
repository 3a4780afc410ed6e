#pragma once

#include <string_view>
#include <vector>

#include "base/status.h"
#include "check/trace.h"

namespace coterie::check {

// The actions of transactions that consume from one topic, write rows, and publish to another.
// `key` names a partition or a counter, and no two have the same name. Every value is unique, and
// the published ones ascend within a session. The output is read with the polls and reads of
// check/log.h. Neither topic has gaps in its offsets. A driver also stores the results of a call
// whose outcome is unknown.

/// Outside any transaction, appends `value` to an input partition, at the offset `position`.
inline constexpr std::string_view kPipelineProduce = "produce";
/// Consumes at most `value` inputs: those in `values`, at the offsets in `positions`.
inline constexpr std::string_view kPipelineConsume = "consume";
/// Consumes the input at the offset `value`. `position` is 0 if that was consumed before, or 1.
inline constexpr std::string_view kPipelineClaim = "claim";
/// Publishes `value` to an output partition, and inserts a row with it.
inline constexpr std::string_view kPipelinePublish = "publish";
/// Adds one to a counter, which then is `position`.
inline constexpr std::string_view kPipelineIncrement = "increment";
/// Reads a counter without a lock, and finds `position`.
inline constexpr std::string_view kPipelineObserve = "observe";
inline constexpr std::string_view kPipelineSavepoint = "savepoint";
/// Undoes the actions since the latest savepoint.
inline constexpr std::string_view kPipelineRollBack = "roll-back";
/// The only action of its call. Of the rows in `positions`, it finds those in `values`.
inline constexpr std::string_view kPipelineLookUp = "look-up";

inline constexpr std::string_view kPipelineExactlyOnce = "exactly-once";

/// The call's actions, without those that a rollback to a savepoint has undone.
std::vector<const Action*> ActionsInEffect(const Call& call);

/// Checks that exactly one committed transaction consumes each input, and that the output has each
/// record of a committed transaction once, in commit order. A transaction of unknown outcome has
/// committed if one of its rows or records was read. The kinds of anomalies are:
///
///   lost       a committed record or row is missing, or an input is never consumed
///   duplicate  a record is present twice, or two committed transactions consumed one input
///   aborted    a record or row of a failed call, or of an undone action, was read
///   phantom    a record, row or input was read that no client had written there
///   reordered  a record precedes one of an earlier action of its session, or of a transaction
///              whose counter or consumed offset its own transaction had read
///   early      a record was read, and its row was not found afterwards
///   divergent  two polls disagree about an offset, or a poll lacks a record in its range
///   skipped    an input was passed over, or was called consumed before it was
///
/// The result is undecided unless final calls consume the remaining inputs, read the output to its
/// end, and look up the rows of the calls of unknown outcome. It takes O(n log n) time. Error
/// kInvalidArgument: there is no such level.
Result<Findings> CheckPipeline(const Trace& trace, std::string_view level, const Expired& expired);

}  // namespace coterie::check
