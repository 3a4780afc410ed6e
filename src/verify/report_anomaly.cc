#include "verify/report_anomaly.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <array>
#include <optional>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>
#include "base/text.h"

namespace coterie::verify {
namespace {

constexpr std::size_t kShownCallsMax = 40;
constexpr std::size_t kShownActionsMax = 16;
constexpr std::size_t kShownListMax = 10;
constexpr std::size_t kShownPlacesMax = 24;

/// The actions of an anomaly that write a value, each with its call.
using AnomalyFocus = std::vector<std::pair<const check::Call*, const check::Action*>>;

/// Adds the places in `list` that hold `wanted`, or else the place of the nearest number.
void AddFocusedPlaces(const std::vector<std::int64_t>& list, std::int64_t wanted,
                      std::set<std::size_t>* places) {
  const auto distance = [wanted](std::int64_t number) {
    return static_cast<std::uint64_t>(std::max(number, wanted)) -
           static_cast<std::uint64_t>(std::min(number, wanted));
  };
  if (list.empty()) return;
  const std::int64_t nearest = std::ranges::min(list, {}, distance);
  for (std::size_t i = 0; i < list.size() && places->size() < kShownPlacesMax; ++i) {
    if (list[i] == nearest) places->insert({i == 0 ? 0 : i - 1, i, i + 1});
  }
}

/// The places of a list of `size` elements that are worth showing.
std::set<std::size_t> ShownPlaces(const check::Action& read, std::size_t size,
                                  const AnomalyFocus& focus) {
  std::set<std::size_t> places;
  if (size <= kShownListMax) {
    for (std::size_t i = 0; i < size; ++i) places.insert(i);
    return places;
  }
  places = {0, 1, size - 2, size - 1};
  for (const auto& [call, write] : focus) {
    if (write->key != read.key) continue;
    const std::int64_t value = write->value.value_or(0);
    const bool by_position = write->position && !read.positions.empty();
    if (by_position) AddFocusedPlaces(read.positions, *write->position, &places);
    if (!by_position || std::ranges::count(read.values, value) > 0)
      AddFocusedPlaces(read.values, value, &places);
  }
  places.erase(size);
  return places;
}

/// "[1 2 ... 8 9] (8 values) without 5"
std::string ShownList(const check::Call& call, const check::Action& read,
                      const AnomalyFocus& focus) {
  const std::size_t size = std::max(read.values.size(), read.positions.size());
  if (size == 0) return "nothing";
  const std::set<std::size_t> places = ShownPlaces(read, size, focus);
  std::vector<std::string> items;
  for (std::size_t next = 0; const std::size_t i : places) {
    if (i > next) items.emplace_back("...");
    std::string& item = items.emplace_back();
    if (i < read.values.size()) item = fmt::to_string(read.values[i]);
    if (i < read.positions.size()) item += fmt::format("@{}", read.positions[i]);
    next = i + 1;
  }
  std::string text = fmt::format("[{}]", fmt::join(items, " "));
  if (places.size() < size) text += fmt::format(" ({} values)", size);
  std::vector<std::int64_t> absent;
  for (const auto& [writer, write] : focus) {
    const std::int64_t value = write->value.value_or(0);
    if (writer != &call && write->key == read.key && absent.size() < kShownListMax &&
        std::ranges::count(read.values, value) == 0)
      absent.push_back(value);
  }
  return absent.empty() ? text : fmt::format("{} without {}", text, fmt::join(absent, " "));
}

/// How an action reads. `request` is always shown, and `result` if the call succeeded. A part
/// between bars is left out if it names a field that the action does not have.
struct ActionWording {
  std::string_view checker;  // empty for any
  std::string_view f;        // empty for any
  std::string_view request;
  std::string_view result{};
};

// The first entry that fits decides.
constexpr ActionWording kActionWordings[] = {
    {"log", "send", "send {value} to log {key}| if it ends at {first}", " at offset {position}"},
    {"log", "abort", "abort"},
    {"log", "", "{f} log {key}| from offset {position}", " to {value}| saw {list}"},
    {"pipeline", "produce", "produce {value} to {key}", " at offset {position}"},
    {"pipeline", "consume", "consume from {key}", " saw {list}"},
    {"pipeline", "claim", "mark offset {value} of {key} as consumed", " {applied}"},
    {"pipeline", "publish", "publish {value} to {key}"},
    {"pipeline", "look-up", "look up rows", " saw {found}"},
    {"pipeline", "poll", "poll {key} from offset {position}", " to {value}| saw {list}"},
    {"pipeline", "read", "read {key} from offset {position}", " to {value}| saw {list}"},
    {"pipeline", "", "{f}| {key}", " got {position}"},
    {"queue", "send", "send {value}| to group {key}| with ID {position}"},
    {"queue", "receive", "receive", " saw {list}"},
    {"queue", "lock", "lock for {value} ms"},
    {"queue", "count", "count", " saw {value} messages"},
    {"queue", "", "{f} {value}| with receipt {position}"},
    {"watch", "put", "put {value} below {key}", " at revision {position}"},
    {"watch", "", "{f} {key}| after revision {value}", " up to {position}| saw {list}"},
    {"", "grant", "grant lease {value}", " for {position} ms"},
    {"", "revoke", "revoke lease {value}"},
    {"lock", "acquire", "acquire {key} with lease {value}", " got token {position}"},
    {"lock", "", "{f} {key} with lease {value}", " found it {held}"},
    {"lease", "", "{f}| {key} of| lease {value}", " found it {held}"},
    {"", "cas", "cas {key} from {expected} to {value}", " {applied}"},
    {"list-append", "read", "read {key}| in snapshot {position}", " saw {seen}"},
    {"", "migrate", "migrate by {key}"},
    {"", "read", "read {key}", " saw {seen}"},
    {"", "append", "append {value} to {key}", " got length {position}"},
    {"", "add", "add {value} to {key}", " got {position}"},
    {"", "remove", "remove {value} from {key}", " found {position}"},
    {"set", "", "{f} of {value} in {key}", " found {position}"},
    {"", "write", "write {value} to {key}", " replaced {position}"},
    {"", "", "{f}| {key}| {value}", " at {position}"},
};

std::optional<std::string> ActionField(std::string_view name, const check::Call& call,
                                       const check::Action& action, const AnomalyFocus& focus) {
  const bool listed = !action.values.empty();
  if (name == "f") return action.f;
  if (name == "key" && !action.key.empty()) return action.key;
  if (name == "value" && action.value) return fmt::to_string(*action.value);
  if (name == "position" && action.position) return fmt::to_string(*action.position);
  if (name == "first" && !action.positions.empty()) return fmt::to_string(action.positions[0]);
  if (name == "expected") return listed ? fmt::to_string(action.values[0]) : "nothing";
  if (name == "applied") return action.position == 1 ? "was applied" : "was not applied";
  if (name == "held") return listed ? "held" : "gone";
  if (name == "seen" && action.value && !listed) return fmt::to_string(*action.value);
  if (name == "found") return ShownList(call, {.values = action.values}, {});
  if (name == "seen" || name == "list") return ShownList(call, action, focus);
  return std::nullopt;
}

std::string FillWording(std::string_view wording, const check::Call& call,
                        const check::Action& action, const AnomalyFocus& focus) {
  std::string text;
  while (!wording.empty()) {
    const std::size_t before = text.size();
    for (std::string_view part = text::Cut(wording, '|'); !part.empty();) {
      text += text::Cut(part, '{');
      if (part.empty()) break;
      const std::optional<std::string> field =
          ActionField(text::Cut(part, '}'), call, action, focus);
      if (!field) {
        text.resize(before);
        break;
      }
      text += *field;
    }
  }
  return text;
}

std::string ShownAction(const Model& model, const check::Call& call, const check::Action& action,
                        const AnomalyFocus& focus) {
  const ActionWording& wording = *std::ranges::find_if(kActionWordings, [&](const auto& one) {
    return (one.checker.empty() || one.checker == model.checker) &&
           (one.f.empty() || one.f == action.f);
  });
  std::string text = FillWording(wording.request, call, action, focus);
  if (text.empty()) text = action.f;
  return call.ok() ? text + FillWording(wording.result, call, action, focus) : text;
}

AnomalyView::Node ShownCall(const WorkloadReport& workload, std::size_t index,
                            const AnomalyFocus& focus) {
  const check::Call& call = workload.trace[index];
  AnomalyView::Node node{.index = index, .call = &call, .name = fmt::format("#{}", index)};
  node.heading = call.final ? "the final client" : fmt::format("client {}", call.process);
  const auto named = workload.nodes.find(call.endpoint);
  if (!call.endpoint.empty())
    node.heading.append(" at ").append(named == workload.nodes.end() ? call.endpoint
                                                                     : named->second);
  constexpr std::array kEndings = {"succeeded", "failed", "outcome unknown"};
  node.heading += fmt::format(", {} [{}, {}]", kEndings[std::to_underlying(call.outcome)],
                              check::TimeText(call.invoke_ns), check::TimeText(call.return_ns));
  for (const check::Action& action : call.actions | std::views::take(kShownActionsMax))
    node.actions.push_back(ShownAction(workload.model, call, action, focus));
  if (call.actions.size() > kShownActionsMax)
    node.actions.push_back(fmt::format("and {} more", call.actions.size() - kShownActionsMax));
  if (!call.error.empty()) node.actions.push_back("error: " + call.error);
  return node;
}

/// The edges in the order of one cycle through all `calls`, or none if they are not such a cycle.
std::vector<check::Anomaly::Edge> EdgesAsCycle(const std::vector<std::size_t>& calls,
                                               const std::vector<check::Anomaly::Edge>& edges) {
  if (calls.size() < 2 || edges.size() != calls.size()) return {};
  std::vector<check::Anomaly::Edge> cycle;
  std::set<std::size_t> left(calls.begin(), calls.end());
  std::size_t at = calls.front();
  while (left.erase(at) != 0) {
    const auto edge = std::ranges::find(edges, at, &check::Anomaly::Edge::from);
    if (edge == edges.end()) return {};
    cycle.push_back(*edge);
    at = edge->to;
  }
  if (!left.empty() || at != calls.front()) return {};
  return cycle;
}

}  // namespace

AnomalyView ViewAnomaly(const WorkloadReport& workload, const check::Anomaly& anomaly) {
  std::vector<std::size_t> calls;
  std::set<std::size_t> named;
  const auto add = [&](std::size_t index) {
    if (index < workload.trace.size() && named.insert(index).second &&
        calls.size() < kShownCallsMax)
      calls.push_back(index);
  };
  for (const std::size_t index : anomaly.calls) add(index);
  for (const check::Anomaly::Edge& edge : anomaly.edges) {
    add(edge.from);
    add(edge.to);
  }
  AnomalyView view{.edges = EdgesAsCycle(calls, anomaly.edges),
                   .omitted = named.size() - calls.size()};
  view.cycle = !view.edges.empty();
  if (view.cycle) {
    std::ranges::transform(view.edges, calls.begin(), &check::Anomaly::Edge::from);
  } else {
    std::ranges::sort(calls);
    view.edges = anomaly.edges;
  }
  for (check::Anomaly::Edge& edge : view.edges) {
    edge.from = std::ranges::find(calls, edge.from) - calls.begin();
    edge.to = std::ranges::find(calls, edge.to) - calls.begin();
  }
  std::erase_if(view.edges, [&calls](const check::Anomaly::Edge& edge) {
    return edge.from == calls.size() || edge.to == calls.size();
  });
  AnomalyFocus focus;
  for (const std::size_t index : calls) {
    for (const check::Action& action :
         workload.trace[index].actions | std::views::take(kShownActionsMax)) {
      if (action.f == "send" || action.f == "append" || action.f == "add" || action.f == "put" ||
          action.f == "publish")
        focus.emplace_back(&workload.trace[index], &action);
    }
  }
  for (const std::size_t index : calls) view.nodes.push_back(ShownCall(workload, index, focus));
  return view;
}

}  // namespace coterie::verify
