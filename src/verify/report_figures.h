#pragma once

#include <span>
#include <string>
#include <string_view>
#include "verify/report_anomaly.h"

// The SVG figures of the HTML report. Their classes are defined by its style sheet.
namespace coterie::verify {

/// Escapes `text` for an element's content or an attribute's value.
std::string HtmlText(std::string_view text);

/// For each endpoint, the outcomes of its calls over time, on top of the faults. The calls of
/// anomalies are marked. It is empty if the workload has no calls.
std::string TimelineSvg(const WorkloadReport& workload, std::span<const Fault> faults);

/// A bar for each operation.
std::string CounterexampleSvg(std::span<const check::Operation> operations);

/// A bar for each call, and an arrow for each edge.
std::string CallsSvg(const AnomalyView& view);

/// A box for each transaction, and an arrow with its reason for each edge. Requires: view.cycle.
std::string CycleSvg(const AnomalyView& view);

}  // namespace coterie::verify
