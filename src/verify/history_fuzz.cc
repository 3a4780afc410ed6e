// Any file is refused, or is checked and reported without a crash.
#include <cstdint>
#include <utility>

#include "base/testing/fuzzer.h"
#include "verify/history_file.h"
#include "verify/models.h"
#include "verify/report.h"

COT_FUZZER(verify_history_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie::verify;
  auto stored = ReadHistory({reinterpret_cast<const char*>(data), size});
  if (!stored) return 0;
  const auto never = [] { return false; };
  Report report;
  WorkloadReport& workload = report.workloads.emplace_back();
  workload.model = stored->model;
  workload.trace = std::move(stored->trace);
  workload.history = std::move(stored->history);
  if (workload.trace.empty()) {
    workload.assessment = Assess(workload.history, {}, std::nullopt, never);
  } else {
    if (workload.model == Model{.checker = "list-append"}) workload.model.level = "serializable";
    auto findings = CheckStoredTrace(workload.trace, workload.model, never);
    if (!findings) return 0;
    workload.findings = std::move(*findings);
  }
  ReportText(report);
  ReportJson(report);
  ReportHtml(report);
  return 0;
}
