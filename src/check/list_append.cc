#include "check/list_append.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "check/list_versions.h"

namespace coterie::check {
namespace {

constexpr std::string_view kListTimeIsUp = "The check of the transactions ran out of time.";

/// The appends and the successful reads of each key.
std::vector<std::vector<ActionRef>> ListUsesByKey(ListEvidence& evidence) {
  std::unordered_map<std::string_view, std::size_t> numbers;
  std::vector<std::vector<ActionRef>> uses;
  for (std::uint32_t n = 0; n < evidence.trace.size(); ++n) {
    const Call& call = evidence.trace[n];
    for (std::uint32_t i = 0; i < call.actions.size(); ++i) {
      const Action& action = call.actions[i];
      if (action.f == kMigrate) continue;
      if (!call.ok() && (action.f == "read" || action.f == "abort")) continue;
      if (action.f != "read" && (action.f != "append" || !action.value)) {
        evidence.findings.undecided =
            fmt::format("#{} has an action that is neither a read nor an append of an element.", n);
        return {};
      }
      const auto [number, added] = numbers.try_emplace(action.key, uses.size());
      if (added) uses.emplace_back();
      uses[number->second].push_back({n, i});
    }
  }
  return uses;
}

/// A transaction of unknown outcome is committed once a read has seen a part of it.
void FindPartlyLostTransactions(ListEvidence& evidence) {
  for (const auto& [append, final_read] : evidence.absent) {
    const auto found = evidence.witnesses.find(append.call);
    if (found == evidence.witnesses.end()) continue;
    const ActionRef witness = found->second;
    if (evidence.trace[witness.call].return_ns >= evidence.trace[final_read.call].invoke_ns)
      continue;
    const Action& action = evidence.At(append);
    const std::string seen = fmt::format("#{} committed, because #{} read its append to {}.",
                                         append.call, witness.call, evidence.At(witness).key);
    const std::string missing =
        fmt::format("#{} appended {} to {}, but the final read #{} lacks it.", append.call,
                    action.value.value_or(kForeignValue), action.key, final_read.call);
    evidence.Add({.kind = "lost",
                  .explanation = fmt::format("{} {}", seen, missing),
                  .calls = {append.call, witness.call, final_read.call},
                  .edges = {{append.call, witness.call, "wr", seen},
                            {append.call, final_read.call, "missing from", missing}}});
  }
}

/// Each acknowledgement is a junction, which leads to the next one and to the calls that began in
/// between.
void AddRealTimeDependencies(ListEvidence& evidence) {
  const Trace& trace = evidence.trace;
  std::vector<std::pair<std::int64_t, std::uint32_t>> ends;
  for (std::uint32_t n = 0; n < trace.size(); ++n) {
    if (trace[n].ok()) ends.emplace_back(std::max(trace[n].invoke_ns, trace[n].return_ns), n);
  }
  std::ranges::sort(ends);
  std::optional<ActionRef> previous;
  for (auto& [time, node] : ends) {
    const ActionRef junction = evidence.graph.AddJunction();
    evidence.graph.Add({std::exchange(node, junction.call)}, junction, Dependency::kTime);
    if (previous) evidence.graph.Add(*previous, junction, Dependency::kTime);
    previous = junction;
  }
  for (std::uint32_t n = 0; n < trace.size(); ++n) {
    const auto later = std::ranges::lower_bound(ends, std::pair(trace[n].invoke_ns, 0U));
    if (later != ends.begin() && trace[n].outcome != Call::Outcome::kFailed)
      evidence.graph.Add({(later - 1)->second}, {n}, Dependency::kTime);
  }
}

std::string DependencyReason(const ListEvidence& evidence, const Dependencies::Step& step) {
  const std::uint32_t first = step.from.call;
  const std::uint32_t second = step.to.call;
  if (step.why == Dependency::kTime)
    return fmt::format("#{} ended before #{} began.", first, second);
  const std::string& key = evidence.At(step.from).key;
  const std::int64_t earlier = evidence.At(step.from).value.value_or(kForeignValue);
  const std::int64_t later = evidence.At(step.to).value.value_or(kForeignValue);
  if (step.why == Dependency::kWrite)
    return fmt::format("#{} appended {} to {} before #{} appended {}.", first, earlier, key, second,
                       later);
  if (step.why == Dependency::kRead)
    return fmt::format("#{} appended {} to {}, and #{} read it.", first, earlier, key, second);
  return fmt::format("#{} read {} without {}, which #{} appended.", first, key, later, second);
}

std::string_view CommonNameOfCycle(std::string_view kind) {
  static const std::map<std::string_view, std::string_view> names{
      {"G0", "a write cycle"},
      {"G1c", "circular information flow"},
      {"G-single", "read skew or a lost update"},
      {"G-nonadjacent", "a long fork"},
      {"fractured", "a statement did not read one snapshot"},
      {"G2", "write skew"}};
  const auto found = names.find(kind);
  return found == names.end() ? "an order against real time" : found->second;
}

Anomaly CycleAnomaly(const ListEvidence& evidence, const Dependencies::Cycle& cycle) {
  Anomaly anomaly{.kind = cycle.kind};
  std::string path = fmt::format("#{}", cycle.steps.front().from.call);
  for (const Dependencies::Step& step : cycle.steps) {
    anomaly.calls.push_back(step.from.call);
    anomaly.edges.push_back({step.from.call, step.to.call, std::string(NameOf(step.why)),
                             DependencyReason(evidence, step)});
    path += fmt::format(" -{}-> #{}", NameOf(step.why), step.to.call);
  }
  anomaly.explanation = fmt::format("Each of these transactions must precede the next ({}): {}.",
                                    CommonNameOfCycle(cycle.kind), path);
  return anomaly;
}

void ReportCycles(const std::vector<Dependencies::Cycle>& cycles, Level level,
                  ListEvidence& evidence) {
  std::vector<std::string> allowed;
  for (const Dependencies::Cycle& cycle : cycles) {
    if (level >= cycle.forbidden_from) {
      evidence.Add(CycleAnomaly(evidence, cycle));
      continue;
    }
    std::string name = fmt::format("{} ({})", cycle.kind, CommonNameOfCycle(cycle.kind));
    if (std::ranges::count(allowed, name) == 0) allowed.push_back(std::move(name));
  }
  if (allowed.empty()) return;
  evidence.findings.allowed = fmt::format(
      "The history has {}, which this level allows. `--level serializable` shows the cycles.",
      fmt::join(allowed, " and "));
}

/// A snapshot follows the commits that it has and precedes those that it lacks, so it is in no
/// cycle.
void FindFracturedSnapshots(ListEvidence& evidence, const Expired& expired) {
  if (!evidence.commit_order) return;
  auto cycles = evidence.commit_order->FindCycles(expired);
  if (!cycles) {
    evidence.findings.undecided = kListTimeIsUp;
    return;
  }
  const std::size_t calls = evidence.trace.size();
  for (Dependencies::Cycle& cycle : *cycles) {
    if (cycle.kind == "G0") continue;  // it has no snapshot, and the other graph has it too
    cycle.kind = "fractured";
    for (Dependencies::Step& step : cycle.steps) {
      for (ActionRef* const end : {&step.from, &step.to}) {
        if (end->call >= calls) end->call = evidence.snapshots[end->call - calls].first;
      }
    }
    Anomaly anomaly = CycleAnomaly(evidence, cycle);
    std::erase_if(anomaly.edges, [](const Anomaly::Edge& edge) { return edge.from == edge.to; });
    evidence.Add(std::move(anomaly));
  }
}

std::optional<ListAppendRules> ParseListLevel(std::string_view level) {
  constexpr std::string_view kFresh = "+no-stale-reads";
  if (level == "strict-serializable") return ListAppendRules{.real_time = RealTime::kStrict};
  if (level == "atomic") return ListAppendRules{.repeatable_reads = false, .may_lose_writes = true};
  ListAppendRules rules;
  if (level.ends_with(kFresh)) {
    level.remove_suffix(kFresh.size());
    rules.real_time = RealTime::kPerKey;
  }
  if (level == "read-committed") {
    rules.level = Level::kReadCommitted;
    rules.repeatable_reads = false;
  } else if (level == "snapshot-isolation" || level == "repeatable-read") {
    rules.level = Level::kSnapshot;
  } else if (level != "serializable") {
    return std::nullopt;
  }
  return rules;
}

}  // namespace

Findings CheckLists(const Trace& trace, const ListAppendRules& rules, const Expired& expired) {
  ListEvidence evidence(trace);
  Findings& findings = evidence.findings;
  for (const std::vector<ActionRef>& uses : ListUsesByKey(evidence)) {
    if (expired()) {
      findings.undecided = kListTimeIsUp;
      return findings;
    }
    ListVersions::Check(uses, rules, &evidence);
  }
  FindPartlyLostTransactions(evidence);
  FindFracturedSnapshots(evidence, expired);
  if (rules.real_time == RealTime::kStrict && rules.level == Level::kSerializable)
    AddRealTimeDependencies(evidence);
  if (const auto cycles = evidence.graph.FindCycles(expired)) {
    ReportCycles(*cycles, rules.level, evidence);
  } else {
    findings.undecided = kListTimeIsUp;
  }
  if (findings.undecided.empty() && rules.needs_final_reads && evidence.keys_without_final_read > 0)
    findings.undecided = fmt::format("{} of the lists had no successful final read.",
                                     evidence.keys_without_final_read);
  return findings;
}

Result<Findings> CheckListAppend(const Trace& trace, std::string_view level,
                                 const Expired& expired) {
  std::optional<ListAppendRules> rules = ParseListLevel(level);
  if (!rules)
    return Fail(ErrorCode::kInvalidArgument,
                fmt::format("Transactions have no level '{}'. Use read-committed, "
                            "snapshot-isolation, serializable or strict-serializable.",
                            level));
  rules->needs_final_reads = std::ranges::any_of(
      trace, [](const Call& call) { return call.final || !call.endpoint.empty(); });
  Findings findings = CheckLists(trace, *rules, expired);
  const bool any_element_read = std::ranges::any_of(trace, [](const Call& call) {
    return call.ok() && std::ranges::any_of(call.actions, [](const Action& action) {
             return !action.values.empty();
           });
  });
  if (findings.undecided.empty() && !any_element_read)
    findings.undecided = "No successful read returned an element.";
  return findings;
}

}  // namespace coterie::check
