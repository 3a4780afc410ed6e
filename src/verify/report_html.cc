#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include "verify/report.h"
#include "verify/report_figures.h"
#include "verify/report_summary.h"

namespace coterie::verify {
namespace {

constexpr std::string_view kReportHead = R"(<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Consistency report</title>
<style>
:root { color-scheme: light dark; font: 15px/1.5 system-ui, sans-serif }
body { max-width: 1000px; margin: 2em auto; padding: 0 1em }
h2 { margin-top: 2em; padding-top: .5em; border-top: 1px solid #8886 }
table { border-collapse: collapse }
th, td { padding: 2px 2em 2px 0; text-align: left; vertical-align: top; overflow-wrap: anywhere }
th, .word { white-space: nowrap }
.list td { padding-block: 5px; border-top: 1px solid #8884 }
pre, .text { white-space: pre-wrap; overflow-wrap: anywhere }
li, summary { overflow-wrap: anywhere }
summary { margin: .5em 0; cursor: pointer }
figure { margin: 0; overflow-x: auto }
svg { min-width: 760px; font-size: 12px }
svg * { fill: currentColor }
.code { font-family: ui-monospace, monospace }
.box { fill: none; stroke: currentColor; stroke-width: 2 }
.edge { fill: none; stroke: currentColor; stroke-width: 2; stroke-linejoin: round }
.label { font-weight: bold }
.valid, .succeeded { color: #1a8f55 }
.violated, .failed, .edge, .head, .label { color: #dc3b45 }
.undecided, .unknown { color: #bf7c00 }
.untested { color: #888 }
.fault { color: #8884 }
</style>
)";

constexpr std::string_view kBarsCaption = "Each bar runs from a request to its response.";

std::string VerdictHtml(std::string_view verdict) {
  return fmt::format(R"(<span class="word {0}">{0}</span>)", verdict);
}

std::string RowsHtml(const ReportRows& rows) {
  std::string html = "<table>\n";
  for (const auto& [name, value] : rows)
    html += fmt::format("<tr><th>{}<td>{}\n", name, HtmlText(value));
  return html + "</table>\n";
}

/// The faults between the first and the last of the calls, which often explain the anomaly.
std::string FaultsBetweenHtml(const Report& report, const AnomalyView& view) {
  std::int64_t from = check::kNever;
  std::int64_t to = 0;
  for (const AnomalyView::Node& node : view.nodes) {
    from = std::min(from, node.call->invoke_ns);
    to = std::max(to, node.call->return_ns);
  }
  std::vector<std::string> names;
  for (const Fault& fault : report.faults) {
    if (fault.from_ns <= to && fault.to_ns >= from) names.push_back(HtmlText(fault.name));
  }
  return names.empty() ? ""
                       : fmt::format("<p>Faults in this period: {}.</p>\n", fmt::join(names, ", "));
}

std::string AnomalyHtml(const Report& report, const WorkloadReport& workload,
                        const check::Anomaly& anomaly, bool expanded) {
  const AnomalyView view = ViewAnomaly(workload, anomaly);
  std::string html = fmt::format(
      "<details{0}><summary><b>Anomaly: {1}</b></summary>\n<{2} class=\"text\">{3}</{2}>\n",
      expanded ? " open" : "", HtmlText(anomaly.kind),
      anomaly.explanation.contains('\n') ? "pre" : "p", HtmlText(anomaly.explanation));
  if (view.cycle) {
    html += fmt::format(
        "<p>An arrow leads to a transaction that must come later: it wrote after the other one "
        "(ww), "
        "read its write (wr), or wrote what the other one did not see (rw).</p>\n"
        "<figure>{}</figure>\n",
        CycleSvg(view));
  } else if (!view.nodes.empty()) {
    html += fmt::format("<p>{}</p>\n<figure>{}</figure>\n<ul>\n", kBarsCaption, CallsSvg(view));
    for (const check::Anomaly::Edge& edge : view.edges) {
      if (edge.reason == anomaly.explanation) continue;
      html += fmt::format("<li>{} &rarr; {} (<span class=\"label\">{}</span>): {}\n",
                          view.nodes[edge.from].name, view.nodes[edge.to].name,
                          HtmlText(edge.label), HtmlText(edge.reason));
    }
    html += "</ul>\n";
  }
  if (view.omitted > 0) html += fmt::format("<p>{} more calls are not shown.</p>\n", view.omitted);
  return html + FaultsBetweenHtml(report, view) + "</details>\n";
}

std::string WorkloadHtml(const Report& report, std::size_t number) {
  const WorkloadReport& workload = report.workloads[number];
  const check::Findings& findings = workload.findings;
  std::string html = fmt::format("<h2 id=\"workload-{}\">{}: {}</h2>\n", number,
                                 HtmlText(WorkloadTitle(report, workload)),
                                 VerdictHtml(VerdictName(findings.answer())));
  if (!workload.summary.empty()) html += fmt::format("<p>{}</p>\n", HtmlText(workload.summary));
  html += RowsHtml(WorkloadRows(workload));
  if (findings.answer() == check::Answer::kUnknown)
    html += fmt::format("<p class=\"text\">{}</p>\n", HtmlText(findings.undecided));
  std::vector<std::string_view> kinds;
  for (const check::Anomaly& anomaly : findings.anomalies) {
    const bool first_of_kind = std::ranges::count(kinds, anomaly.kind) == 0;
    kinds.emplace_back(anomaly.kind);
    html += AnomalyHtml(report, workload, anomaly, first_of_kind);
  }
  if (!ShownOperations(workload).empty()) {
    html +=
        fmt::format("<h3>{}</h3>\n<p>{}</p>\n<figure>{}</figure>\n", CounterexampleTitle(workload),
                    kBarsCaption, CounterexampleSvg(ShownOperations(workload)));
  }
  const std::string timeline = TimelineSvg(workload, report.faults);
  if (timeline.empty()) return html;
  html += "<h3>Timeline</h3>\n<p>Operations by their start:";
  for (const std::string_view name : kOutcomeNames)
    html += fmt::format(" <span class=\"{0}\">&#9632; {0}</span>", name);
  if (!findings.anomalies.empty()) html += " <span class=\"violated\">&#9650; in an anomaly</span>";
  return html + fmt::format("</p>\n<figure>{}</figure>\n", timeline);
}

std::string WorkloadIndexHtml(const Report& report) {
  std::string html =
      "<h2>Workloads</h2>\n<table class=\"list\">\n"
      "<tr><th>Workload<th>Checked as<th>Succeeded<th>Failed<th>Unknown<th>Result\n";
  for (std::size_t number = 0; number < report.workloads.size(); ++number) {
    const WorkloadReport& workload = report.workloads[number];
    html += fmt::format("<tr><td><a href=\"#workload-{}\">{}</a><td>{}<td>{}<td>{}\n", number,
                        HtmlText(WorkloadTitle(report, workload)), HtmlText(CheckedLevel(workload)),
                        fmt::join(CountOutcomes(workload), "<td>"),
                        VerdictHtml(VerdictName(workload.findings.answer())));
  }
  return html + "</table>\n";
}

std::string GuaranteesHtml(const Report& report) {
  std::string html;
  const std::string* keyspace = nullptr;
  for (const GuaranteeReport& guarantee : report.guarantees) {
    if (keyspace == nullptr || *keyspace != guarantee.keyspace) {
      html += fmt::format(
          "{}<h2>Guarantees of keyspace {}</h2>\n<table class=\"list\">\n"
          "<tr><th>Guarantee<th>Result<th>Evidence\n",
          keyspace == nullptr ? "" : "</table>\n", HtmlText(guarantee.keyspace));
    }
    keyspace = &guarantee.keyspace;
    html += fmt::format("<tr><td width=\"48%\"><b>{}</b><br>{}<td>{}<td>{}\n",
                        HtmlText(guarantee.question), HtmlText(guarantee.statement),
                        VerdictHtml(VerdictName(guarantee)), HtmlText(guarantee.evidence));
  }
  return html.empty() ? html : html + "</table>\n";
}

}  // namespace

std::string ReportHtml(const Report& report) {
  const check::Answer answer = report.answer();
  ReportRows rows = RunRows(report);
  rows.emplace_back("Verdict", VerdictText(report));
  if (std::string causes = VerdictCauses(report); !causes.empty())
    rows.emplace_back("", std::move(causes));
  std::string html = fmt::format("{}<h1>Consistency: {}</h1>\n{}", kReportHead,
                                 VerdictHtml(VerdictName(answer)), RowsHtml(rows));
  if (report.workloads.size() > 1) html += WorkloadIndexHtml(report);
  const auto add_workloads = [&](check::Answer wanted) {
    for (std::size_t number = 0; number < report.workloads.size(); ++number) {
      if (report.workloads[number].findings.answer() == wanted)
        html += WorkloadHtml(report, number);
    }
  };
  add_workloads(check::Answer::kViolation);
  add_workloads(check::Answer::kUnknown);
  html += GuaranteesHtml(report);
  add_workloads(check::Answer::kOk);
  return html;
}

}  // namespace coterie::verify
