#include "check/registers.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::check {
namespace {

std::optional<Operation> RegisterCallAsOperation(const Call& call) {
  if (!IsSingleAction(call)) return std::nullopt;
  const Action& action = call.actions[0];
  const std::string value = std::to_string(action.value.value_or(0));
  Operation operation =
      action.f == "read" ? Get(call.process, action.key) : Put(call.process, action.key, value);
  operation.invoke_ns = call.invoke_ns;
  operation.return_ns = call.return_ns;
  operation.outcome = call.outcome;
  operation.endpoint = call.endpoint;
  operation.error = call.error;
  Step& step = operation.success[0];
  if (action.f == "read") {
    if (call.ok() && action.value) step.seen = {{action.key, value}};
    step.count = std::ssize(step.seen);
  } else if (action.f == "cas" && !action.values.empty()) {
    operation.compares.push_back({.key = action.key, .value = std::to_string(action.values[0])});
    operation.succeeded = !call.ok() || WroteRegister(call);
  } else if (action.f == "cas") {
    // A put that replaced nothing. A comparison of versions would need a much slower search.
    step.prev_kv = true;
    if (call.ok() && !WroteRegister(call)) {
      operation.outcome = Operation::Outcome::kFailed;
      operation.error = "the key exists";
    }
  } else if (action.f != "write") {
    return std::nullopt;
  } else if (call.ok() && action.position) {
    step.prev_kv = true;
    if (*action.position != 0) step.seen = {{action.key, std::to_string(*action.position)}};
  }
  return operation;
}

/// Checks the successful calls of one key.
class ConvergenceChecker {
 public:
  ConvergenceChecker(const Trace& trace, Findings& findings) : trace_(trace), findings_(findings) {}

  void Record(std::size_t call) {
    const bool reads = trace_[call].actions[0].f == "read";
    if (!trace_[call].ok() || (!reads && !WroteRegister(trace_[call]))) return;
    const auto [last, is_first] = last_of_session_.try_emplace(trace_[call].process, call);
    if (reads) {
      reads_.push_back(call);
    } else {
      unread_.insert(ValueOf(call));
      Supersede(0, {call, std::nullopt});
      if (!is_first) Supersede(ValueOf(last->second), {call, last->second});
    }
    last->second = call;
  }

  void CheckFinalReads(const std::vector<std::size_t>& finals, bool may_lose_writes) {
    if (finals.empty()) return;
    const std::size_t first = finals.front();
    for (const std::size_t other : finals) {
      if (ValueOf(other) == ValueOf(first)) continue;
      const std::string text =
          fmt::format("{} and {} did not converge: {} is {} and {}.", trace_[first].endpoint,
                      trace_[other].endpoint, KeyOf(first), TextOf(first), TextOf(other));
      findings_.Add({"diverged", text, {first, other}, {{first, other, "differs from", text}}});
      return;
    }
    const auto found = superseded_.find(ValueOf(first));
    if (!may_lose_writes && found != superseded_.end()) Report("lost", found->second, first);
  }

  void CheckFreshness() {
    for (const std::size_t read : reads_) {
      const auto found = superseded_.find(ValueOf(read));
      if (found == superseded_.end() ||
          trace_[found->second.write].return_ns >= trace_[read].invoke_ns)
        continue;
      Report("stale", found->second, read);
      return;
    }
  }

  /// No value returns, so only one compare-and-set can replace it.
  void CheckSwap(std::size_t call) {
    const Action& swap = trace_[call].actions[0];
    if (swap.f != "cas" || !WroteRegister(trace_[call])) return;
    const auto [other, is_first] = swaps_.try_emplace(swap.values, call);
    if (is_first) return;
    const std::string text = fmt::format(
        "An update was lost: two clients replaced the same state of {}, with {} and with {}.",
        swap.key, ValueOf(other->second), ValueOf(call));
    findings_.Add(
        {"lost", text, {other->second, call}, {{other->second, call, "ignored by", text}}});
  }

  /// A History shows a refused creation as a failure, so its checkers do not judge that reply.
  void CheckRefusedCreations(const std::vector<std::size_t>& calls) {
    const auto first_write = std::ranges::find_if(calls, [this](std::size_t index) {
      const Call& call = trace_[index];
      return WroteRegister(call) ||
             (call.outcome == Call::Outcome::kUnknown && call.actions[0].f != "read");
    });
    const std::int64_t empty_until_ns =
        first_write == calls.end() ? kNever : trace_[*first_write].invoke_ns;
    for (const std::size_t index : calls) {
      const Call& call = trace_[index];
      const Action& swap = call.actions[0];
      if (!call.ok() || swap.f != "cas" || !swap.values.empty() || call.return_ns >= empty_until_ns)
        continue;
      findings_.Add({kWrongReply,
                     fmt::format("{} refused to create {}, although no client had written it.",
                                 call.endpoint, swap.key),
                     {index}});
      return;
    }
  }

  void CheckAtomicity() {
    for (const std::size_t read : reads_) {
      const std::vector<std::int64_t>& copies = trace_[read].actions[0].values;
      const auto differs = std::ranges::adjacent_find(copies, std::ranges::not_equal_to());
      if (differs == copies.end()) continue;
      findings_.Add({"fractured",
                     fmt::format("A read at {} saw half of a write: the keys of {} held {} and {}.",
                                 trace_[read].endpoint, KeyOf(read), differs[0], differs[1]),
                     {read}});
      return;
    }
  }

  void CountWrites(std::size_t& observed, std::size_t& acknowledged) {
    acknowledged += unread_.size();
    for (const std::size_t read : reads_) observed += unread_.erase(ValueOf(read));
  }

 private:
  struct Successor {
    std::size_t write = 0;
    std::optional<std::size_t> previous{};  // the call in which its session had the older value
  };

  /// 0 stands for no value.
  std::int64_t ValueOf(std::size_t call) const { return trace_[call].actions[0].value.value_or(0); }
  const std::string& KeyOf(std::size_t call) const { return trace_[call].actions[0].key; }
  std::string TextOf(std::size_t call) const {
    return ValueOf(call) == 0 ? "absent" : std::to_string(ValueOf(call));
  }

  void Supersede(std::int64_t value, Successor successor) {
    Successor& earliest = superseded_.try_emplace(value, successor).first->second;
    if (trace_[successor.write].return_ns < trace_[earliest.write].return_ns) earliest = successor;
  }

  void Report(std::string kind, const Successor& successor, std::size_t read) {
    const std::string text = fmt::format(
        "The write of {} to {} was acknowledged, but in a {} read at {} it is still {}.",
        ValueOf(successor.write), KeyOf(read), trace_[read].final ? "final" : "later",
        trace_[read].endpoint, TextOf(read));
    Anomaly anomaly{std::move(kind),
                    text,
                    {successor.write, read},
                    {{successor.write, read, "missing from", text}}};
    if (successor.previous) {
      anomaly.calls.insert(anomaly.calls.begin(), *successor.previous);
      anomaly.edges.push_back({*successor.previous, successor.write, "replaced by",
                               fmt::format("The client wrote {} after it had seen that {} was {}.",
                                           ValueOf(successor.write), KeyOf(read), TextOf(read))});
    }
    findings_.Add(std::move(anomaly));
  }

  const Trace& trace_;
  Findings& findings_;
  std::map<std::uint64_t, std::size_t> last_of_session_;
  std::map<std::int64_t, Successor> superseded_;
  std::map<std::vector<std::int64_t>, std::size_t> swaps_;  // by what they expected
  std::vector<std::size_t> reads_;
  std::set<std::int64_t> unread_;
};

}  // namespace

bool WroteRegister(const Call& call) {
  const Action& action = call.actions[0];
  return call.ok() && (action.f == "write" || (action.f == "cas" && action.position == 1));
}

std::optional<History> RegistersAsHistory(const Trace& trace) {
  History history;
  history.operations.reserve(trace.size());
  for (const Call& call : trace) {
    std::optional<Operation> operation = RegisterCallAsOperation(call);
    if (!operation) return std::nullopt;
    history.operations.push_back(std::move(*operation));
  }
  return history;
}

Findings CheckRegisterConvergence(const Trace& trace, Visibility visibility) {
  std::map<std::string_view, std::vector<std::size_t>> keys;
  for (std::size_t call = 0; call < trace.size(); ++call)
    keys[trace[call].actions[0].key].push_back(call);
  const FinalReads finals(trace);
  Findings findings;
  std::size_t observed = 0;
  std::size_t acknowledged = 0;
  for (const auto& [key, calls] : keys) {
    const auto reads = [&](std::size_t call) { return trace[call].actions[0].f == "read"; };
    if (std::ranges::all_of(calls, reads)) continue;
    ConvergenceChecker checker(trace, findings);
    for (const std::size_t call : calls) {
      checker.Record(call);
      if (visibility.level == Visibility::Level::kLinearizable) checker.CheckSwap(call);
    }
    checker.CheckFinalReads(finals.Of(key, findings),
                            visibility.level == Visibility::Level::kLossy);
    if (visibility.level == Visibility::Level::kRegular) checker.CheckFreshness();
    checker.CheckRefusedCreations(calls);
    checker.CheckAtomicity();
    checker.CountWrites(observed, acknowledged);
  }
  if (visibility.level >= Visibility::Level::kEventual)
    RequireObservedUpdates(observed, acknowledged, findings);
  return findings;
}

}  // namespace coterie::check
