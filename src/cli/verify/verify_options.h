#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "client/cluster_nodes.h"

namespace coterie::cli {

struct VerifyOptions {
  ClusterChoice cluster{};
  std::string keyspace{};  ///< empty: `main`, or the default keyspace of each named workload
  bool all = false;
  std::vector<std::string> workloads{};  ///< empty: all that suit the keyspace
  bool all_read_levels = false;
  std::string target = "coterie";
  std::string database{};
  std::string level{};  ///< empty: the declared one
  Duration duration = 30s;
  Duration timeout = 60s;  ///< for convergence, and for checking
  std::uint32_t rate = 0;  ///< of all workloads together; 0: the default
  std::string faults{};    ///< empty: the default kinds, in a demo only
  bool no_faults = false;
};

}  // namespace coterie::cli
