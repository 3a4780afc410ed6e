#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include "base/text.h"
#include "client/json.h"
#include "verify/report.h"
#include "verify/report_anomaly.h"
#include "verify/report_summary.h"

namespace coterie::verify {
namespace {

/// A fault often causes many anomalies of one kind. The JSON and the HTML have all of them.
constexpr std::size_t kPrintedAnomaliesMax = 3;

/// The name stands before the first line of `lines`.
void PrintReportRow(std::string_view name, std::string_view lines, std::string* out) {
  for (; !lines.empty(); name = "")
    *out += fmt::format("{:<12}{}\n", name, cli::Printable(std::string(text::Cut(lines, '\n'))));
}

void PrintAnomaly(const WorkloadReport& workload, const check::Anomaly& anomaly, std::string* out) {
  PrintReportRow("Anomaly", fmt::format("{}: {}", anomaly.kind, anomaly.explanation), out);
  const AnomalyView view = ViewAnomaly(workload, anomaly);
  for (const AnomalyView::Node& node : view.nodes) {
    *out += fmt::format("  {:<9} {}\n", node.name, cli::Printable(node.heading));
    *out += fmt::format("{:<14}{}\n", "",
                        cli::Printable(fmt::format("{}", fmt::join(node.actions, ", "))));
  }
  if (view.omitted > 0) *out += fmt::format("  and {} more calls\n", view.omitted);
  for (const check::Anomaly::Edge& edge : view.edges) {
    if (edge.reason == anomaly.explanation) continue;
    *out +=
        fmt::format("  {} -> {} ({}): {}\n", view.nodes[edge.from].name, view.nodes[edge.to].name,
                    cli::Printable(edge.label), cli::Printable(edge.reason));
  }
}

void PrintFindings(const WorkloadReport& workload, std::string* out) {
  const std::vector<check::Anomaly>& anomalies = workload.findings.anomalies;
  if (anomalies.empty()) PrintReportRow("", workload.findings.undecided, out);
  for (std::size_t i = 0; i < std::min(anomalies.size(), kPrintedAnomaliesMax); ++i)
    PrintAnomaly(workload, anomalies[i], out);
  if (anomalies.size() > kPrintedAnomaliesMax)
    *out += "The JSON output and the HTML report have more anomalies.\n";
  if (ShownOperations(workload).empty()) return;
  *out += fmt::format("\n{}:\n", CounterexampleTitle(workload));
  for (const check::Operation& one : ShownOperations(workload))
    *out += fmt::format("  {}\n", cli::Printable(OperationLine(one)));
}

void PrintGuarantees(const Report& report, std::string* out) {
  const std::string* keyspace = nullptr;
  for (const GuaranteeReport& guarantee : report.guarantees) {
    if (keyspace == nullptr || *keyspace != guarantee.keyspace)
      *out += fmt::format("\nGuarantees of keyspace {}\n", cli::Printable(guarantee.keyspace));
    keyspace = &guarantee.keyspace;
    // A guarantee that holds takes one line, so that the others stand out.
    std::string lines = guarantee.question;
    if (guarantee.answer == check::Answer::kViolation) lines += ": " + guarantee.statement;
    if (guarantee.answer != check::Answer::kOk) lines += '\n' + guarantee.evidence;
    PrintReportRow(fmt::format("  {}", VerdictName(guarantee)), lines, out);
  }
}

}  // namespace

std::string ReportText(const Report& report) {
  const bool several = report.workloads.size() > 1 || !report.guarantees.empty();
  std::string out;
  for (const auto& [name, value] : RunRows(report)) PrintReportRow(name, value, &out);
  for (const WorkloadReport& workload : report.workloads) {
    if (several) out += '\n';
    PrintReportRow("Workload", WorkloadTitle(report, workload), &out);
    for (const auto& [name, value] : WorkloadRows(workload)) PrintReportRow(name, value, &out);
    if (several) {
      const std::string level = CheckedLevel(workload);
      PrintReportRow("Result",
                     fmt::format("{}{}", VerdictName(workload.findings.answer()),
                                 level.empty() ? "" : fmt::format(" ({})", level)),
                     &out);
    } else {
      PrintReportRow("Verdict", VerdictText(report), &out);
    }
    PrintFindings(workload, &out);
  }
  if (!several && !report.workloads.empty()) return out;
  PrintGuarantees(report, &out);
  out += '\n';
  PrintReportRow("Verdict", VerdictText(report) + '\n' + VerdictCauses(report), &out);
  return out;
}

}  // namespace coterie::verify
