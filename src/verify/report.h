#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>
#include "check/trace.h"
#include "verify/assessment.h"
#include "verify/run/fault.h"
#include "verify/run/workload.h"

namespace coterie::verify {

struct WorkloadReport {
  std::string name{};
  std::string summary{};
  std::string keyspace{};  ///< the subject; empty for another server or a file
  Model model{};
  check::Trace trace{};
  check::Findings findings{};  ///< they decide the workload's verdict
  /// Of registers: the trace in etcd's model, and the result for each level. A stored history of
  /// that form has no trace.
  check::History history{};
  std::optional<Assessment> assessment{};
  std::map<std::string, std::string> nodes{};  ///< the node of each endpoint
};

/// One statement of `coterie keyspace explain`, and what the run showed about it.
struct GuaranteeReport {
  std::string keyspace{};
  std::string question{};
  std::string statement{};
  /// nullopt: this run did not test it, and `evidence` says which run would.
  std::optional<check::Answer> answer{};
  std::string evidence{};
};

/// All that is known about one run or file.
struct Report {
  std::string subject{};
  std::string declared{};  ///< empty: nothing is declared
  std::vector<Fault> faults{};
  std::vector<WorkloadReport> workloads{};
  std::vector<GuaranteeReport> guarantees{};

  /// A violation if a workload or a guarantee has one. Otherwise it is ok only if there is a
  /// workload and none is undecided.
  check::Answer answer() const;
};

std::string ReportText(const Report& report);
std::string ReportJson(const Report& report);
/// One page without scripts or other files.
std::string ReportHtml(const Report& report);

}  // namespace coterie::verify
