#include "verify/report_figures.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>
#include "base/utf8.h"
#include "verify/report_summary.h"

namespace coterie::verify {
namespace {

// Lengths are in the units of a figure, which is 1000 wide.
constexpr int kFigureLine = 17;
constexpr std::size_t kFigureLinesMax = 8;
constexpr int kPlotLeft = 150;
constexpr int kPlotWidth = 800;
constexpr int kPlotTop = 40;
constexpr int kPlotColumn = 8;
constexpr int kPlotLane = 36;
constexpr std::size_t kPlotLanesMax = 24;

using FigureOutcome = check::Operation::Outcome;

std::string Svg(std::string_view label, int height, std::string_view content) {
  return fmt::format(R"(<svg role="img" aria-label="{}" viewBox="0 0 1000 {}">{}</svg>)", label,
                     height, content);
}

/// Draws `text` below `*y` in lines of at most `columns` bytes, and advances `*y`. SVG does not
/// break lines itself.
std::string SvgLines(std::string_view style, int x, int* y, std::string_view text,
                     std::size_t columns) {
  std::string svg;
  for (std::size_t count = 1; !text.empty() && count <= kFigureLinesMax; ++count) {
    std::string_view line = utf8::Prefix(text, columns);
    const std::size_t space = line.rfind(' ');
    if (line.size() < text.size() && space != std::string_view::npos)
      line = line.substr(0, space + 1);
    text.remove_prefix(line.size());
    *y += kFigureLine;
    svg += fmt::format(R"(<text class="{}" x="{}" y="{}">{}{}</text>)", style, x, *y - 4,
                       HtmlText(line), count == kFigureLinesMax && !text.empty() ? "..." : "");
  }
  return svg;
}

/// `path` ends at (x, y), where it points down if `dy` is 1, and up if it is -1.
std::string SvgArrow(std::string_view path, int x, int y, int dy) {
  return fmt::format(R"(<path class="edge" d="{}"/><path class="head" d="M{} {}l-5 {}h10z"/>)",
                     path, x, y, -9 * dy);
}

std::string SvgBar(FigureOutcome outcome, int left, int right, int y) {
  return fmt::format(R"(<rect class="{}" x="{}" y="{}" width="{}" height="18" rx="4"/>)",
                     kOutcomeNames[std::to_underlying(outcome)], left, y, right - left + 1);
}

/// Only the order of instants is drawn, since they may be microseconds or minutes apart. A call of
/// unknown outcome has no end.
class OrdinalScale {
 public:
  template <class Entry>
  void Add(const Entry& entry) {
    instants_.insert({entry.invoke_ns, End(entry)});
  }
  template <class Entry>
  std::pair<int, int> Extent(const Entry& entry) const {
    return {X(entry.invoke_ns), X(End(entry))};
  }

 private:
  template <class Entry>
  static std::int64_t End(const Entry& entry) {
    return entry.outcome == FigureOutcome::kUnknown ? check::kNever : entry.return_ns;
  }
  int X(std::int64_t ns) const {
    return static_cast<int>(350 * std::distance(instants_.begin(), instants_.find(ns)) /
                            std::max<std::ptrdiff_t>(std::ssize(instants_) - 1, 1));
  }

  std::set<std::int64_t> instants_;
};

class TimelinePlot {
 public:
  /// `entries` are calls or operations, in the order of invocation. There is at least one.
  template <class Entry>
  explicit TimelinePlot(const std::vector<Entry>& entries)
      : start_(static_cast<double>(entries.front().invoke_ns)),
        span_(std::max(static_cast<double>(entries.back().invoke_ns) - start_, 1.0)) {
    for (const Entry& one : entries) {
      const bool own = lanes_.size() < kPlotLanesMax || lanes_.contains(one.endpoint);
      ++lanes_[own ? one.endpoint : ""][X(one.invoke_ns) / kPlotColumn]
              [std::to_underlying(one.outcome)];
    }
  }

  void Mark(std::int64_t ns) { marks_.insert(X(ns)); }

  std::string Draw(const WorkloadReport& workload, std::span<const Fault> faults) const {
    const int bottom = kPlotTop + (static_cast<int>(lanes_.size()) * kPlotLane);
    std::string svg = DrawFaults(faults, bottom);
    for (int top = kPlotTop; const auto& [endpoint, columns] : lanes_) {
      const auto node = workload.nodes.find(endpoint);
      const std::string& name = node == workload.nodes.end() ? endpoint : node->second;
      svg += fmt::format(R"(<text y="{}">{}</text>)", top + 18,
                         name.empty() ? "operations" : HtmlText(utf8::Prefix(name, 22)));
      for (const auto& [column, counts] : columns) svg += DrawColumn(column, top, counts);
      top += kPlotLane;
    }
    for (const int x : marks_)
      svg += fmt::format(R"(<path class="head" d="M{} {}l-6 11h12z"/>)", x, bottom - 6);
    for (int tick = 0; tick <= 5; ++tick)
      svg += fmt::format(R"(<text x="{}" y="{}">{:.1f} s</text>)",
                         kPlotLeft + (tick * kPlotWidth / 5) - 8, bottom + 20, span_ * tick / 5e9);
    return Svg("Timeline", bottom + 26, svg);
  }

 private:
  using Counts = std::array<double, 3>;

  int X(std::int64_t ns) const {
    const double part = std::clamp((static_cast<double>(ns) - start_) / span_, 0.0, 1.0);
    return kPlotLeft + static_cast<int>(kPlotWidth * part);
  }

  /// The names alternate between two lines, and one that would overlap another is only a tooltip.
  std::string DrawFaults(std::span<const Fault> faults, int bottom) const {
    std::string svg;
    std::array<int, 2> free_from{};
    for (const Fault& fault : faults) {
      const int left = X(fault.from_ns);
      svg += fmt::format(
          R"(<rect class="fault" x="{}" width="{}" height="{}"><title>{}</title></rect>)", left,
          std::max(X(fault.to_ns) - left, 1), bottom, HtmlText(fault.name));
      const std::size_t line = free_from[0] <= left ? 0 : 1;
      if (free_from[line] > left) continue;
      const std::string_view name = utf8::Prefix(fault.name, 40);
      free_from[line] = left + (7 * static_cast<int>(name.size())) + 6;
      svg += fmt::format(R"(<text x="{}" y="{}">{}</text>)", left + 3, 15 + (16 * line),
                         HtmlText(name));
    }
    return svg;
  }

  static std::string DrawColumn(int column, double y, const Counts& counts) {
    std::string svg;
    for (std::size_t i = 0; i < counts.size(); ++i) {
      const double height = 28 * counts[i] / (counts[0] + counts[1] + counts[2]);
      if (height > 0)
        svg += fmt::format(R"(<rect class="{}" x="{}" y="{:.1f}" width="7" height="{:.1f}"/>)",
                           kOutcomeNames[i], column * kPlotColumn, y, height);
      y += height;
    }
    return svg;
  }

  double start_;
  double span_;
  std::map<std::string, std::map<int, Counts>> lanes_;
  std::set<int> marks_;
};

}  // namespace

std::string HtmlText(std::string_view text) {
  std::string out;
  for (const char c : utf8::Repaired(text)) {
    if (std::string_view("<>&\"'").contains(c)) {
      out += fmt::format("&#{};", static_cast<int>(c));
    } else {
      out += c;
    }
  }
  return out;
}

std::string TimelineSvg(const WorkloadReport& workload, std::span<const Fault> faults) {
  if (workload.trace.empty() && workload.history.operations.empty()) return "";
  TimelinePlot plot = workload.trace.empty() ? TimelinePlot(workload.history.operations)
                                             : TimelinePlot(workload.trace);
  for (const check::Operation& one : ShownOperations(workload)) plot.Mark(one.invoke_ns);
  for (const check::Anomaly& anomaly : workload.findings.anomalies) {
    for (const std::size_t index : anomaly.calls) {
      if (index < workload.trace.size()) plot.Mark(workload.trace[index].invoke_ns);
    }
  }
  return plot.Draw(workload, faults);
}

std::string CounterexampleSvg(std::span<const check::Operation> operations) {
  OrdinalScale scale;
  for (const check::Operation& one : operations) scale.Add(one);
  std::string svg;
  int y = 0;
  for (const check::Operation& one : operations) {
    const auto [left, right] = scale.Extent(one);
    svg += SvgBar(one.outcome, left, right, y);
    svg += SvgLines("", 370, &y, OperationLine(one), 100);
    y += 9;
  }
  return Svg("Counterexample", y, svg);
}

std::string CallsSvg(const AnomalyView& view) {
  OrdinalScale scale;
  for (const AnomalyView::Node& node : view.nodes) scale.Add(*node.call);
  std::string svg;
  std::vector<std::pair<int, int>> anchors;  // the middle of each bar's upper side
  int y = 0;
  for (const AnomalyView::Node& node : view.nodes) {
    const auto [left, right] = scale.Extent(*node.call);
    anchors.emplace_back(std::max((left + right) / 2, 6), y);
    svg += SvgBar(node.call->outcome, left, right, y);
    svg += SvgLines("", 440, &y, fmt::format("{} {}", node.name, node.heading), 88);
    svg += SvgLines("code", 440, &y, fmt::format("{}", fmt::join(node.actions, ", ")), 76);
    y += 28;
  }
  for (const check::Anomaly::Edge& edge : view.edges) {
    if (edge.from == edge.to) continue;
    const int dy = edge.from < edge.to ? 1 : -1;
    const auto [from_x, from_top] = anchors[edge.from];
    const auto [to_x, to_top] = anchors[edge.to];
    const int from_y = from_top + 9 + (9 * dy);
    const int to_y = to_top + 9 - (9 * dy);
    const int bend = to_y - (24 * dy);
    svg += SvgArrow(fmt::format("M{} {}V{}H{}V{}", from_x, from_y, bend, to_x, to_y - (8 * dy)),
                    to_x, to_y, dy);
    svg += fmt::format(R"(<text class="label" x="{}" y="{}">{}</text>)", to_x + 9,
                       to_y + 4 - (12 * dy), HtmlText(utf8::Prefix(edge.label, 20)));
  }
  return Svg("The calls of the anomaly in the order of time", y - 20, svg);
}

std::string CycleSvg(const AnomalyView& view) {
  constexpr int kBoxLeft = 70;
  constexpr int kArrowX = 130;
  constexpr int kReturnX = 20;
  constexpr int kTop = 32;
  std::string svg;
  int y = kTop;
  for (std::size_t i = 0; i < view.nodes.size(); ++i) {
    const AnomalyView::Node& node = view.nodes[i];
    const int top = std::exchange(y, y + 8);
    svg += SvgLines("", kBoxLeft + 12, &y, fmt::format("{} {}", node.name, node.heading), 92);
    for (const std::string& action : node.actions)
      svg += SvgLines("code", kBoxLeft + 28, &y, action, 78);
    const int bottom = y + 8;
    svg += fmt::format(R"(<rect class="box {}" x="{}" y="{}" width="620" height="{}" rx="8"/>)",
                       kOutcomeNames[std::to_underlying(node.call->outcome)], kBoxLeft, top,
                       bottom - top);
    const check::Anomaly::Edge& edge = view.edges[i];
    y = bottom + 10;
    svg += SvgLines(
        "label", kArrowX + 14, &y,
        fmt::format("{}: {} before {}", edge.label, node.name, view.nodes[edge.to].name), 110);
    svg += SvgLines("", kArrowX + 14, &y, edge.reason, 130);
    y += 16;
    if (edge.to != 0) {
      svg += SvgArrow(fmt::format("M{} {}V{}", kArrowX, bottom, y - 8), kArrowX, y, 1);
    } else {
      svg += SvgArrow(
          fmt::format("M{0} {1}V{2}H{3}V4H{0}V{4}", kArrowX, bottom, y, kReturnX, kTop - 8),
          kArrowX, kTop, 1);
    }
  }
  return Svg("A cycle of dependencies", y + 4, svg);
}

}  // namespace coterie::verify
