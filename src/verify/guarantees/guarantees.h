#pragma once

#include <map>
#include <optional>
#include <vector>
#include "verify/guarantees/availability.h"
#include "verify/guarantees/costs.h"
#include "verify/report.h"
#include "verify/run/target.h"

namespace coterie::verify {

struct WorkloadEvidence {
  const WorkloadReport* report = nullptr;
  /// The read level of the keyspace that it ran in. nullopt: it was checked at another level than
  /// the declared one, so its verdict says nothing about the guarantees.
  std::optional<keyspace::ReadLevel> level{};
  bool may_lose_writes = false;
  std::vector<Observation> observations{};
};

/// What a run found about one keyspace.
struct KeyspaceEvidence {
  Subject subject{};
  std::vector<WorkloadEvidence> workloads{};
  std::vector<Fault> faults{};
  std::optional<Placement> placement{};  ///< of the keyspace that the first workload ran in
  /// Whether the cluster refused each of the unsupported read levels that the run asked for.
  std::map<keyspace::ReadLevel, bool> refused{};
  std::optional<SyncCount> syncs{};
};

/// One report for each row of the keyspace's explanation, and one for the recovery from faults.
std::vector<GuaranteeReport> JudgeGuarantees(const KeyspaceEvidence& evidence);

}  // namespace coterie::verify
