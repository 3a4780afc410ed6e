#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/runner.h"
#include "verify/selection.h"

// The workloads of `coterie verify`, with its clients and checkers, against simulated servers.
namespace coterie::sim {

struct VerifyResult {
  check::Trace trace{};
  check::Findings findings{};
  std::uint64_t faults = 0;
  std::uint64_t events = 0;
  Duration simulated{};

  /// The first anomaly, or why the run is no evidence. Empty if it is valid.
  std::string problem() const;
};

/// The workloads with these names or prefixes; without any, all that can be simulated. Those are
/// the ones for SQL, Kafka, S3, and CQL without data centers. Error kInvalidArgument.
Result<verify::WorkloadTypes> FindSimulatedWorkloads(const std::vector<std::string>& names);

/// Each SQL workload is twice as likely as any other. Requires: `types` is not empty.
const verify::WorkloadType& DrawWorkload(std::uint64_t seed, const verify::WorkloadTypes& types);

/// Runs the workload under the seed's faults and clock skew, while a database's shards split and
/// merge. Then it heals the faults, requires a write at every node, and makes the final reads.
VerifyResult RunVerifyWorkload(std::uint64_t seed, const verify::WorkloadType& type,
                               const RunOptions& options = {});

}  // namespace coterie::sim
