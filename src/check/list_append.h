#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "check/dependencies.h"
#include "check/trace.h"

// Transactions on lists [Elle §4.1]. Each key holds a list, at first an empty one. A call is a
// transaction with these actions:
//   "append"  adds `value` to the end of `key`. No value is appended to a key twice. If the reply
//             has the list's new length, `position` is that.
//   "read"    returns all of `key` in `values`. Reads of a call that have the same `position` must
//             see one snapshot at every level, as those of one SQL statement do.
//   "migrate" changes the schema by the method that `key` names, and keeps all lists.
//   "abort"   rolls the transaction back, so the call fails.
//
// A read shows the order of the appends before it, so the dependency graph is known and the result
// is exact. The kinds of anomalies [Adya §4, Elle §5]:
//   garbage, duplicate  a read has an element that no call appended, or has one twice
//   lost                a committed element is missing from the final read
//   reordered           elements are in different orders, or in an impossible one
//   incompatible-order  neither of two reads is a prefix of the other
//   internal            a read contradicts the transaction's own actions
//   stale               a read lacks an element that was acknowledged before it began
//   fractured           no order of the commits has a state with all that a snapshot read
//   wrong-reply         an append returned a length that is not its place in the list
//   G1a, G1b            a read of an aborted transaction, or of an intermediate state
//   G0, G1c, G-single, G-nonadjacent, G2: cycles (dependencies.h)
namespace coterie::check {

inline constexpr std::string_view kMigrate = "migrate";

enum class RealTime : std::uint8_t {
  kIgnored,
  /// A transaction sees each key with all that was acknowledged on it before the transaction began.
  kPerKey,
  kStrict,  ///< strict serializability; the same as kPerKey at the weaker levels
};

struct ListAppendRules {
  Level level = Level::kSerializable;
  RealTime real_time = RealTime::kIgnored;
  /// No other transaction's append comes between a transaction's actions on one key.
  bool repeatable_reads = true;
  /// Committed transactions may be lost, so each read is checked only by itself.
  bool may_lose_writes = false;
  /// The trace is undecided unless each acknowledged append was followed by a final read.
  bool needs_final_reads = false;
};

/// Explanations call the transaction at index 7 of the trace "#7". O(n log n) in the size of the
/// trace.
Findings CheckLists(const Trace& trace, const ListAppendRules& rules, const Expired& expired);

/// `level` is "read-committed", "snapshot-isolation" (or "repeatable-read") or "serializable", each
/// optionally followed by "+no-stale-reads"; "strict-serializable"; or "atomic", which allows lost
/// transactions. Error kInvalidArgument for any other. Another tool's history, which has neither
/// final calls nor endpoints, needs no final reads.
Result<Findings> CheckListAppend(const Trace& trace, std::string_view level,
                                 const Expired& expired);

}  // namespace coterie::check
