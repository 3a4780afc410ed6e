#pragma once

#include <cstdint>
#include <string_view>
#include "keyspace/promise.h"

namespace coterie::verify {

/// How a run tests one row of a keyspace's explanation. Lists are separated by spaces.
struct GuaranteeRule {
  enum class Method : std::uint8_t {
    kHistory,      ///< the verdicts of `workloads`
    kOutcomes,     ///< the same, if they had writes that failed
    kServes,       ///< the nodes with a quorum served during `faults`
    kReadsServe,   ///< the same for reads alone
    kWritesServe,  ///< the same for writes alone
    kFailover,     ///< the same for the faults that removed a leader
    kSide,         ///< all duties of the nodes that reached as many replicas as the row says
    kWithholds,    ///< the nodes without a quorum acknowledged no write
    kReadLevel,    ///< the workloads at the row's read level, or its refusal
    kReadTrips,    ///< the latency of the reads of `workloads` while the links are slow
    kWriteTrips,   ///< the same for their writes
    kSyncs,        ///< the nodes' counters during consecutive writes
    kReplicas,     ///< the cluster map
    kNoGuarantee,  ///< the row only describes or permits something
    kUntested,     ///< for `reason`
  };
  std::string_view section;  ///< its label
  std::string_view row;      ///< its name, or the start of it if this ends with a space
  Method method = Method::kUntested;
  /// Names of workloads, of checkers or of levels. Empty: all workloads.
  std::string_view workloads{};
  /// The row is tested only by a run with one of these kinds. Empty: it needs none.
  std::string_view faults{};
  /// The kind of anomaly that contradicts the row. Empty: any.
  std::string_view anomaly{};
  std::string_view reason{};
  bool (*applies)(const keyspace::Promise& promise) = nullptr;  ///< null: to every keyspace
};

/// Null if no rule covers the row.
const GuaranteeRule* FindGuaranteeRule(const keyspace::Promise& promise, std::string_view section,
                                       std::string_view row);

}  // namespace coterie::verify
