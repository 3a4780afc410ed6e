#include "verify/report_summary.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <ranges>

namespace coterie::verify {
namespace {

constexpr std::size_t kShownOperationsMax = 60;

/// Null if none has that answer.
const WorkloadReport* FirstWorkloadWith(const Report& report, check::Answer answer) {
  const WorkloadReport* const primary = PrimaryWorkload(report);
  if (primary != nullptr && primary->findings.answer() == answer) return primary;
  const auto found = std::ranges::find_if(report.workloads, [answer](const WorkloadReport& one) {
    return one.findings.answer() == answer;
  });
  return found == report.workloads.end() ? nullptr : &*found;
}

bool HasSeveralKeyspaces(const Report& report) {
  return std::ranges::any_of(report.workloads, [&report](const WorkloadReport& one) {
    return one.keyspace != report.workloads.front().keyspace;
  });
}

}  // namespace

std::string_view VerdictName(check::Answer answer) {
  constexpr std::array kNames = {"valid", "violated", "undecided"};
  return kNames[std::to_underlying(answer)];
}

std::string_view VerdictName(const GuaranteeReport& guarantee) {
  return guarantee.answer ? VerdictName(*guarantee.answer) : "untested";
}

std::string WorkloadTitle(const Report& report, const WorkloadReport& workload) {
  const std::string& name = workload.name.empty() ? workload.model.checker : workload.name;
  if (workload.keyspace.empty() || !HasSeveralKeyspaces(report)) return name;
  return fmt::format("{} on {}", name, workload.keyspace);
}

const WorkloadReport* PrimaryWorkload(const Report& report) {
  for (const WorkloadReport& workload : report.workloads) {
    if (workload.assessment) return &workload;
  }
  return report.workloads.empty() ? nullptr : &report.workloads.front();
}

std::string CheckedLevel(const WorkloadReport& workload) {
  return workload.assessment ? ToText(workload.assessment->required) : workload.model.level;
}

std::array<std::size_t, 3> CountOutcomes(const WorkloadReport& workload) {
  std::array<std::size_t, 3> counts{};
  for (const check::Operation& operation : workload.history.operations)
    ++counts[std::to_underlying(operation.outcome)];
  if (!workload.history.operations.empty()) return counts;
  for (const check::Call& call : workload.trace) ++counts[std::to_underlying(call.outcome)];
  return counts;
}

std::string Explanation(const WorkloadReport& workload) {
  const check::Findings& findings = workload.findings;
  return findings.anomalies.empty() ? findings.undecided : findings.anomalies.front().explanation;
}

std::string Explanation(const Report& report) {
  const check::Answer answer = report.answer();
  if (answer == check::Answer::kOk) return "";
  if (const WorkloadReport* const workload = FirstWorkloadWith(report, answer)) {
    if (workload == PrimaryWorkload(report)) return Explanation(*workload);
    return fmt::format("{}: {}", WorkloadTitle(report, *workload), Explanation(*workload));
  }
  const auto guarantee = std::ranges::find(report.guarantees, answer, &GuaranteeReport::answer);
  return guarantee == report.guarantees.end() ? "No workload ran." : guarantee->evidence;
}

ReportRows RunRows(const Report& report) {
  const auto faults = report.faults | std::views::transform(&Fault::name);
  ReportRows rows{{"Subject", report.subject},
                  {"Faults", fmt::format("{}", fmt::join(faults, ", "))},
                  {"Declared", report.declared}};
  std::erase_if(rows, [](const auto& row) { return row.second.empty(); });
  return rows;
}

ReportRows WorkloadRows(const WorkloadReport& workload) {
  const auto [succeeded, failed, unknown] = CountOutcomes(workload);
  ReportRows rows{{"Operations", fmt::format("{} succeeded, {} failed, {} with an unknown outcome",
                                             succeeded, failed, unknown)}};
  if (!workload.findings.allowed.empty()) rows.emplace_back("Allowed", workload.findings.allowed);
  if (!workload.assessment) return rows;
  const std::optional<Level> observed = workload.assessment->observed();
  rows.emplace_back("Observed", observed ? ToText(*observed) : "no level could be confirmed");
  std::vector<std::string> levels;
  for (const auto& [level, answer] : workload.assessment->levels)
    levels.push_back(fmt::format("{} {}", ToText(level), VerdictName(answer)));
  if (!levels.empty()) rows.emplace_back("Levels", fmt::format("{}", fmt::join(levels, ", ")));
  return rows;
}

std::string VerdictText(const Report& report) {
  const check::Answer answer = report.answer();
  const WorkloadReport* const decisive = FirstWorkloadWith(report, answer);
  const std::string level = decisive == nullptr ? "" : CheckedLevel(*decisive);
  if (level.empty()) return std::string(VerdictName(answer));
  // The level of registers is that of their keyspace. Any other level speaks only for the workloads
  // that were checked against it.
  const bool representative =
      (decisive->assessment && !HasSeveralKeyspaces(report)) ||
      std::ranges::count(report.workloads, level, CheckedLevel) == std::ssize(report.workloads);
  if (answer == check::Answer::kOk && !representative)
    return fmt::format("valid ({} workloads)", report.workloads.size());
  return fmt::format("{} (checked as {})", VerdictName(answer), level);
}

std::string VerdictCauses(const Report& report) {
  const check::Answer answer = report.answer();
  if (answer == check::Answer::kOk) return "";
  std::vector<std::string> causes;
  for (const WorkloadReport& workload : report.workloads) {
    if (workload.findings.answer() == answer && report.workloads.size() > 1)
      causes.push_back(WorkloadTitle(report, workload));
  }
  if (FirstWorkloadWith(report, answer) == nullptr) {
    for (const GuaranteeReport& guarantee : report.guarantees) {
      if (guarantee.answer == answer)
        causes.push_back(fmt::format("\"{}\" of {}", guarantee.question, guarantee.keyspace));
    }
  }
  return causes.empty() ? "" : fmt::format("See {}.", fmt::join(causes, ", "));
}

std::span<const check::Operation> ShownOperations(const WorkloadReport& workload) {
  if (!workload.assessment) return {};
  const std::span all(workload.assessment->counterexample.operations);
  return all.last(std::min(all.size(), kShownOperationsMax));
}

std::string CounterexampleTitle(const WorkloadReport& workload) {
  const std::size_t count = workload.assessment->counterexample.operations.size();
  return fmt::format("{} of {} operations{}",
                     workload.assessment->minimal ? "Minimal counterexample" : "Counterexample",
                     count, count > kShownOperationsMax ? " (the last 60)" : "");
}

std::string OperationLine(const check::Operation& operation) {
  return Describe(operation) + (operation.endpoint.empty() ? "" : " at " + operation.endpoint);
}

}  // namespace coterie::verify
