#include "verify/report.h"

#include <algorithm>

namespace coterie::verify {

check::Answer Report::answer() const {
  const auto workload_has = [this](check::Answer wanted) {
    return std::ranges::any_of(
        workloads, [wanted](const WorkloadReport& one) { return one.findings.answer() == wanted; });
  };
  if (workload_has(check::Answer::kViolation) ||
      std::ranges::count(guarantees, check::Answer::kViolation, &GuaranteeReport::answer) > 0)
    return check::Answer::kViolation;
  if (workloads.empty() || workload_has(check::Answer::kUnknown)) return check::Answer::kUnknown;
  return check::Answer::kOk;
}

}  // namespace coterie::verify
