#include "check/serializable.h"

#include <fmt/format.h>

#include <utility>

namespace coterie::check {

Verdict CheckSerializable(const std::vector<ListTransaction>& history, RealTime real_time,
                          Level level) {
  Trace trace;
  for (const ListTransaction& transaction : history) {
    Call& call = trace.emplace_back(Call{.invoke_ns = transaction.invoke_ns,
                                         .return_ns = transaction.return_ns,
                                         .outcome = transaction.outcome});
    for (const ListTransaction::Step& step : transaction.steps) {
      call.actions.push_back(step.append
                                 ? Action{.f = "append", .key = step.key, .value = step.element}
                                 : Action{.f = "read", .key = step.key, .values = step.seen});
    }
  }
  const Findings findings =
      CheckLists(trace, {.level = level, .real_time = real_time}, [] { return false; });
  if (findings.anomalies.empty())
    return {
        .answer = findings.answer(), .explanation = findings.undecided, .checked = history.size()};
  const Anomaly& anomaly = findings.anomalies.front();
  std::string text = fmt::format("{}: {}", anomaly.kind, anomaly.explanation);
  for (const std::size_t n : anomaly.calls) {
    text += fmt::format(" #{} is of process {}, and began at {}.", n, history[n].process,
                        TimeText(history[n].invoke_ns));
  }
  return Verdict::Violation(std::move(text));
}

}  // namespace coterie::check
