#pragma once

#include <cstddef>
#include <string>
#include <vector>
#include "verify/report.h"

namespace coterie::verify {

/// An anomaly, prepared for display.
struct AnomalyView {
  struct Node {
    std::size_t index = 0;  ///< in the trace
    const check::Call* call = nullptr;
    std::string name{};     ///< "#12"
    std::string heading{};  ///< "client 3 at n1, succeeded [1.250 ms, 3.000 ms]"
    std::vector<std::string> actions{};
  };
  /// In the order of the cycle, or else of invocation.
  std::vector<Node> nodes{};
  /// Their ends are indexes into `nodes`. In a cycle, edge i leaves node i.
  std::vector<check::Anomaly::Edge> edges{};
  bool cycle = false;
  std::size_t omitted = 0;  ///< calls that are not among the nodes
};

/// Long lists are shortened to their ends, and to the places of the values that the anomaly's calls
/// write. The view points into the workload's trace.
AnomalyView ViewAnomaly(const WorkloadReport& workload, const check::Anomaly& anomaly);

}  // namespace coterie::verify
