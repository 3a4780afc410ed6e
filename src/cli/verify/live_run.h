#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include "client/cluster_nodes.h"
#include "verify/report.h"

namespace coterie::cli {

struct VerifyOptions {
  ClusterChoice cluster{};
  std::string keyspace = "main";
  std::string target = "coterie";
  std::optional<verify::Level> level{};  ///< nullopt: the declared one
  Duration duration = 30s;
  Duration timeout = 60s;  ///< for convergence, and for checking
  std::uint32_t rate = 400;
  bool no_faults = false;
};

/// Runs the workload and checks its history, with progress on stderr. A signal ends the run early
/// with kCancelled, after the faults and the scratch data are gone. Blocks.
Result<verify::Report> RunVerify(const VerifyOptions& options, SignalWatch& signals);

}  // namespace coterie::cli
