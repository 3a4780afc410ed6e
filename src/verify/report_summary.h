#pragma once

#include <array>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>
#include "verify/report.h"

// What the text, the JSON and the HTML of a report have in common.
namespace coterie::verify {

/// By Operation::Outcome.
inline constexpr std::array<std::string_view, 3> kOutcomeNames = {"succeeded", "failed", "unknown"};

using ReportRows = std::vector<std::pair<std::string_view, std::string>>;

std::string_view VerdictName(check::Answer answer);
/// Also "untested".
std::string_view VerdictName(const GuaranteeReport& guarantee);

/// The name, and the keyspace if the run had several.
std::string WorkloadTitle(const Report& report, const WorkloadReport& workload);
/// The first workload of registers, or else the first one. Null if there is none.
const WorkloadReport* PrimaryWorkload(const Report& report);
std::string CheckedLevel(const WorkloadReport& workload);
/// By Operation::Outcome.
std::array<std::size_t, 3> CountOutcomes(const WorkloadReport& workload);
/// Why the workload is not valid; empty if it is.
std::string Explanation(const WorkloadReport& workload);
/// Why the run is not valid; empty if it is.
std::string Explanation(const Report& report);

/// The subject, the faults and what is declared.
ReportRows RunRows(const Report& report);
/// The counts, the anomalies that are allowed, and the levels of registers.
ReportRows WorkloadRows(const WorkloadReport& workload);
/// "valid (checked as linearizable)"
std::string VerdictText(const Report& report);
/// The workloads and guarantees that decide a verdict other than valid, if there are others too.
std::string VerdictCauses(const Report& report);

/// The end of the counterexample of registers, where the violation usually is. It may be empty.
std::span<const check::Operation> ShownOperations(const WorkloadReport& workload);
/// Requires: ShownOperations is not empty.
std::string CounterexampleTitle(const WorkloadReport& workload);
std::string OperationLine(const check::Operation& operation);

}  // namespace coterie::verify
