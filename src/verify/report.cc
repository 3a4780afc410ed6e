#include "verify/report.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <array>
#include <map>
#include <ranges>
#include <set>
#include <utility>
#include "base/text.h"
#include "client/json.h"
#include "json/writer.h"

namespace coterie::verify {
namespace {

using check::Operation;

constexpr std::size_t kShownOperationsMax = 60;
constexpr std::size_t kTimelineLanesMax = 24;
constexpr int kPlotLeft = 150;
constexpr int kPlotWidth = 800;
constexpr std::array kOutcomeNames = {"succeeded", "failed", "unknown"};

constexpr std::string_view kReportHead = R"(<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Consistency report</title>
<style>
:root { color-scheme: light dark; font: 15px/1.5 system-ui, sans-serif }
body { max-width: 1000px; margin: 2em auto; padding: 0 1em }
th, td { padding: 2px 2em 2px 0; text-align: left; vertical-align: top; overflow-wrap: anywhere }
pre { white-space: pre-wrap; overflow-wrap: anywhere }
figure { margin: 0; overflow-x: auto }
svg { min-width: 760px; font-size: 12px }
svg * { fill: currentColor }
.valid, .succeeded { color: #1a8f55 }
.violated, .failed { color: #dc3b45 }
.undecided, .unknown { color: #bf7c00 }
.fault { color: #8884 }
</style>
)";

std::string_view VerdictName(check::Answer answer) {
  constexpr std::array kNames = {"valid", "violated", "undecided"};
  return kNames[std::to_underlying(answer)];
}

std::string HtmlText(std::string_view text) {
  std::string out;
  for (const char c : text)
    out += std::string_view("<>&\"'").contains(c) ? fmt::format("&#{};", static_cast<int>(c))
                                                  : std::string(1, c);
  return out;
}

std::array<std::size_t, 3> CountOutcomes(const check::History& history) {
  std::array<std::size_t, 3> counts{};
  for (const Operation& operation : history.operations)
    ++counts[std::to_underlying(operation.outcome)];
  return counts;
}

std::vector<std::pair<std::string_view, std::string>> SummaryRows(const Report& report) {
  const Assessment& assessment = report.assessment;
  const auto [succeeded, failed, unknown] = CountOutcomes(report.history);
  std::string levels;
  for (const auto& [level, answer] : assessment.levels)
    levels +=
        fmt::format("{}{} {}", levels.empty() ? "" : ", ", ToText(level), VerdictName(answer));
  std::vector<std::pair<std::string_view, std::string>> rows{
      {"Subject", report.subject},
      {"Operations", fmt::format("{} succeeded, {} failed, {} with an unknown outcome", succeeded,
                                 failed, unknown)},
      {"Faults",
       fmt::format("{}", fmt::join(report.faults | std::views::transform(&Fault::name), ", "))},
      {"Declared", report.declared},
      {"Observed",
       assessment.observed() ? ToText(*assessment.observed()) : "no level could be confirmed"},
      {"Levels", levels},
      {"Verdict", fmt::format("{} (checked as {})", VerdictName(assessment.verdict.answer),
                              ToText(assessment.required))}};
  std::erase_if(rows, [](const auto& row) { return row.second.empty(); });
  return rows;
}

/// The violation is usually at the end.
std::span<const Operation> ShownOperations(const Assessment& assessment) {
  const std::span all(assessment.counterexample.operations);
  return all.last(std::min(all.size(), kShownOperationsMax));
}

std::string CounterexampleTitle(const Assessment& assessment) {
  const std::size_t count = assessment.counterexample.operations.size();
  return fmt::format("{} of {} operations{}",
                     assessment.minimal ? "Minimal counterexample" : "Counterexample", count,
                     count > kShownOperationsMax ? " (the last 60)" : "");
}

std::string OperationLine(const Operation& operation) {
  return Describe(operation) + (operation.endpoint.empty() ? "" : " at " + operation.endpoint);
}

/// For each endpoint, the outcomes of its operations over time, on top of the faults.
std::string TimelineSvg(const Report& report) {
  constexpr int kBarWidth = 8;
  constexpr int kLaneHeight = 36;
  const std::int64_t start = report.history.operations.front().invoke_ns;
  const double span = static_cast<double>(report.history.operations.back().invoke_ns - start) + 1;
  const auto x_of = [&](std::int64_t ns) {
    return kPlotLeft +
           static_cast<int>(kPlotWidth *
                            std::clamp(static_cast<double>(ns - start) / span, 0.0, 1.0));
  };
  std::map<std::string, std::map<int, std::array<double, 3>>> lanes;
  for (const Operation& one : report.history.operations) {
    const bool own =
        !one.endpoint.empty() && (lanes.size() < kTimelineLanesMax || lanes.contains(one.endpoint));
    ++lanes[own ? one.endpoint : "operations"][x_of(one.invoke_ns) / kBarWidth]
           [std::to_underlying(one.outcome)];
  }
  const std::size_t bottom = 24 + (lanes.size() * kLaneHeight);
  std::string svg =
      fmt::format(R"(<svg role="img" aria-label="Timeline" viewBox="0 0 1000 {}">)", bottom + 20);
  for (const Fault& fault : report.faults) {
    const int width = x_of(fault.to_ns) - x_of(fault.from_ns);
    svg += fmt::format(R"(<rect class="fault" x="{}" width="{}" height="{}"/>)",
                       x_of(fault.from_ns), width, bottom);
    if (width > 50)
      svg += fmt::format(R"(<text x="{}" y="15">{}</text>)", x_of(fault.from_ns) + 3,
                         HtmlText(fault.name));
  }
  for (double top = 24; const auto& [endpoint, bars] : lanes) {
    svg += fmt::format(R"(<text y="{}">{}</text>)", top + 18, HtmlText(endpoint));
    for (const auto& [bar, counts] : bars) {
      double y = top;
      for (std::size_t i = 0; i < counts.size(); ++i) {
        const double height = 28 * counts[i] / (counts[0] + counts[1] + counts[2]);
        if (height > 0)
          svg += fmt::format(R"(<rect class="{}" x="{}" y="{:.1f}" width="7" height="{:.1f}"/>)",
                             kOutcomeNames[i], bar * kBarWidth, y, height);
        y += height;
      }
    }
    top += kLaneHeight;
  }
  for (int tick = 0; tick <= 5; ++tick)
    svg += fmt::format(R"(<text x="{}" y="{}">{:.1f} s</text>)",
                       kPlotLeft + (tick * kPlotWidth / 5) - 8, bottom + 14, span * tick / 5e9);
  return svg + "</svg>";
}

/// A bar for each operation. Only the order of the instants is drawn, since they may be
/// microseconds or minutes apart.
std::string CounterexampleSvg(std::span<const Operation> operations) {
  const auto end_of = [](const Operation& one) {
    return one.outcome == Operation::Outcome::kUnknown ? check::kNever : one.return_ns;
  };
  std::set<std::int64_t> instants;
  for (const Operation& one : operations) instants.insert({one.invoke_ns, end_of(one)});
  const auto x_of = [&](std::int64_t ns) {
    return 360 * std::distance(instants.begin(), instants.find(ns)) / std::ssize(instants);
  };
  std::string svg = fmt::format(R"(<svg viewBox="0 0 1000 {}">)", 26 * operations.size());
  for (int y = 0; const Operation& one : operations) {
    svg += fmt::format(R"(<rect class="{}" x="{}" y="{}" width="{}" height="18" rx="4"/>)",
                       kOutcomeNames[std::to_underlying(one.outcome)], x_of(one.invoke_ns), y,
                       x_of(end_of(one)) - x_of(one.invoke_ns) + 1);
    svg += fmt::format(R"(<text x="370" y="{}">{}</text>)", y + 14, HtmlText(OperationLine(one)));
    y += 26;
  }
  return svg + "</svg>";
}

}  // namespace

std::string ReportText(const Report& report) {
  std::string out;
  for (const auto& [name, value] : SummaryRows(report))
    out += fmt::format("{:<12}{}\n", name, value);
  const Assessment& assessment = report.assessment;
  for (std::string_view rest = assessment.verdict.explanation; !rest.empty();)
    out += fmt::format("{:<12}{}\n", "", cli::Printable(std::string(text::Cut(rest, '\n'))));
  if (!assessment.counterexample.operations.empty())
    out += fmt::format("\n{}:\n", CounterexampleTitle(assessment));
  for (const Operation& one : ShownOperations(assessment))
    out += fmt::format("  {}\n", cli::Printable(OperationLine(one)));
  return out;
}

std::string ReportJson(const Report& report) {
  const Assessment& assessment = report.assessment;
  json::Object levels;
  for (const auto& [level, answer] : assessment.levels)
    levels.Add(ToText(level), VerdictName(answer));
  const auto [succeeded, failed, unknown] = CountOutcomes(report.history);
  const auto raw = [](const Operation& one) { return json::Value::Raw(check::ToJson(one)); };
  const json::Object all{
      {"subject", report.subject},
      {"declared", json::OrNull(report.declared)},
      {"checked", ToText(assessment.required)},
      {"observed", json::OrNull(assessment.observed() ? ToText(*assessment.observed()) : "")},
      {"verdict", VerdictName(assessment.verdict.answer)},
      {"explanation", assessment.verdict.explanation},
      {"levels", levels},
      {"succeeded", succeeded},
      {"failed", failed},
      {"unknown", unknown},
      {"faults", json::ArrayOf(report.faults, &Fault::name)},
      {"counterexample", json::ArrayOf(assessment.counterexample.operations, raw)}};
  return all.text() + '\n';
}

std::string ReportHtml(const Report& report) {
  const Assessment& assessment = report.assessment;
  std::string html =
      fmt::format("{0}<h1>Consistency: <span class=\"{1}\">{1}</span></h1>\n<table>\n", kReportHead,
                  VerdictName(assessment.verdict.answer));
  for (const auto& [name, value] : SummaryRows(report))
    html += fmt::format("<tr><th nowrap>{}<td>{}\n", name, HtmlText(value));
  html += fmt::format("</table>\n<pre>{}</pre>\n", HtmlText(assessment.verdict.explanation));
  if (!assessment.counterexample.operations.empty()) {
    html += fmt::format(
        "<h2>{}</h2>\n<p>Each bar runs from a request to its response.</p>\n<figure>{}</figure>\n",
        CounterexampleTitle(assessment), CounterexampleSvg(ShownOperations(assessment)));
  }
  if (report.history.operations.empty()) return html;
  html += "<h2>Timeline</h2>\n<p>Operations by their start:";
  for (const char* const name : kOutcomeNames)
    html += fmt::format(" <span class=\"{0}\">&#9632; {0}</span>", name);
  return html + fmt::format("</p>\n<figure>{}</figure>\n", TimelineSvg(report));
}

}  // namespace coterie::verify
