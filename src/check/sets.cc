#include "check/sets.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::check {
namespace {

/// The increments that a sum consists of.
std::vector<std::int64_t> IncrementsIn(std::int64_t sum) {
  if (sum < 0 || sum >= CounterIncrement(kCounterIncrementsMax)) return {sum};
  std::vector<std::int64_t> increments;
  for (int digit = 0; digit < kCounterIncrementsMax; ++digit) {
    const std::int64_t increment = CounterIncrement(digit);
    increments.insert(increments.end(), static_cast<std::size_t>(sum / increment % 4), increment);
  }
  return increments;
}

bool IsAnsweredRemoval(const Call& call) { return call.ok() && call.actions[0].f == "remove"; }
bool RemovedNothing(const Call& call) {
  return IsAnsweredRemoval(call) && call.actions[0].position == 0;
}

/// A weak level allows each removal to miss its element, but a run in which all do is no evidence.
void RequireEffectiveRemovals(const Trace& trace, Findings& findings) {
  constexpr std::ptrdiff_t kMissesMin = 10;
  const std::ptrdiff_t misses = std::ranges::count_if(trace, RemovedNothing);
  if (misses >= kMissesMin && misses == std::ranges::count_if(trace, IsAnsweredRemoval))
    findings.undecided = fmt::format("None of {} removals found its element.", misses);
}

/// Checks the calls of one key.
class SetChecker {
 public:
  SetChecker(const Trace& trace, bool counter, Visibility visibility, Findings& findings)
      : trace_(trace), counter_(counter), visibility_(visibility), findings_(findings) {}

  /// Returns false if the call is not one of the model.
  bool Record(std::size_t call) {
    const Action& action = trace_[call].actions[0];
    if (action.f == "read") {
      if (!trace_[call].ok()) return true;
      std::vector<std::int64_t>& values = reads_[call];
      values = counter_ ? IncrementsIn(action.value.value_or(0)) : action.values;
      std::ranges::sort(values);
      return true;
    }
    if (action.f == "add") {
      const bool fits = !counter_ || (*action.value < CounterIncrement(kCounterIncrementsMax) &&
                                      IncrementsIn(*action.value).size() == 1);
      if (counter_ && trace_[call].ok() && action.position)
        reads_[call] = IncrementsIn(*action.position);
      return fits && elements_.try_emplace(*action.value, Element{.add = call}).second;
    }
    const auto found = elements_.find(*action.value);
    if (counter_ || found == elements_.end()) return false;
    if (trace_[call].ok() && action.position) lookups_.push_back(call);
    if (action.f != "remove") return action.f.starts_with("update");
    if (trace_[call].outcome == Call::Outcome::kFailed) return true;
    const Call& add = trace_[found->second.add];
    return add.ok() && add.return_ns <= trace_[call].invoke_ns &&
           !std::exchange(found->second.remove, call).has_value();
  }

  /// Returns false if the time ran out.
  bool Check(std::string_view key, const FinalReads& finals, const Expired& expired) {
    for (const auto& [read, values] : reads_) CheckContents(read, values);
    if (!elements_.empty()) CheckFinalReads(finals.Of(key, findings_));
    if (visibility_.level >= Visibility::Level::kEventual) return true;
    std::vector<std::pair<std::uint64_t, std::size_t>> by_session;
    by_session.reserve(reads_.size());
    for (const auto& [read, values] : reads_) by_session.emplace_back(trace_[read].process, read);
    std::ranges::sort(by_session);
    for (const auto& [process, read] : by_session) {
      if (expired()) return false;
      if (IsRead(read) || visibility_.level <= Visibility::Level::kRegular) CheckFreshness(read);
    }
    for (const std::size_t call : lookups_) CheckLookup(call);
    if (visibility_.level == Visibility::Level::kLinearizable) CheckOrderOfSums();
    return true;
  }

  void CountAdditions(std::size_t& observed, std::size_t& acknowledged) const {
    for (const auto& [value, element] : elements_) {
      acknowledged += trace_[element.add].ok() ? 1 : 0;
      observed += trace_[element.add].ok() && element.first_read ? 1 : 0;
    }
  }

 private:
  struct Element {
    std::size_t add = 0;
    std::optional<std::size_t> remove{};      // unless it failed
    std::optional<std::size_t> first_read{};  // of those that have it, the first to return
    std::optional<std::size_t> last_read{};   // of those that have it, the last one checked
    bool reported = false;
  };

  bool IsRead(std::size_t call) const { return trace_[call].actions[0].f == "read"; }

  /// A replica that lacks the element may still record its removal, so the effect is unknown.
  bool IsAcknowledged(std::size_t call) const {
    return trace_[call].ok() && !RemovedNothing(trace_[call]);
  }

  std::string ReaderOf(std::size_t call) const {
    return fmt::format("{} at {}", IsRead(call) ? "A read" : "The reply to an increment",
                       trace_[call].endpoint);
  }

  bool Has(std::size_t read, std::int64_t value) const {
    return std::ranges::binary_search(reads_.at(read), value);
  }

  std::string Name(std::int64_t value, std::size_t call) const {
    return fmt::format("{} {} of {}", counter_ ? "increment" : "element", value,
                       trace_[call].actions[0].key);
  }

  /// Reports each element once, because every later read repeats its anomaly.
  void Report(Element& element, std::string kind, Anomaly::Edge edge) {
    if (std::exchange(element.reported, true)) return;
    if (edge.from == edge.to) {
      findings_.Add({std::move(kind), std::move(edge.reason), {edge.to}});
      return;
    }
    std::vector<std::size_t> calls{edge.from, edge.to};
    if (edge.from != element.add) calls.insert(calls.begin(), element.add);
    findings_.Add({std::move(kind), edge.reason, std::move(calls), {edge}});
  }

  void CheckContents(std::size_t read, const std::vector<std::int64_t>& values) {
    const Call& call = trace_[read];
    for (std::size_t i = 0; i < values.size(); ++i) {
      const auto found = elements_.find(values[i]);
      if (found == elements_.end()) {
        if (std::exchange(has_phantom_, true)) continue;
        findings_.Add({"phantom",
                       fmt::format("{} has {}, which no client added.", ReaderOf(read),
                                   Name(values[i], read)),
                       {read}});
        continue;
      }
      Element& element = found->second;
      const Call& add = trace_[element.add];
      const auto report = [&](const char* kind, const char* label, std::string_view how) {
        Report(element, kind,
               {element.add, read, label,
                fmt::format("{} has {} {}.", ReaderOf(read), Name(values[i], read), how)});
      };
      if (add.outcome == Call::Outcome::kFailed) {
        report("phantom", "read by", "although its addition failed");
      } else if (add.invoke_ns > call.return_ns) {
        report("phantom", "read by", "before it was added");
      } else if (i > 0 && values[i - 1] == values[i]) {
        report("duplicate", "twice in", "more than once");
      }
      if (read == element.add) continue;
      if (!element.first_read || call.return_ns < trace_[*element.first_read].return_ns)
        element.first_read = read;
    }
  }

  void CheckFinalReads(const std::vector<std::size_t>& finals) {
    if (finals.empty()) return;
    const std::size_t first = finals.front();
    const auto other = std::ranges::find_if(
        finals, [&](std::size_t read) { return reads_.at(read) != reads_.at(first); });
    for (auto& [value, element] : elements_) {
      const bool present = Has(first, value);
      if (other != finals.end() && Has(*other, value) != present) {
        const auto [with, without] = present ? std::pair(first, *other) : std::pair(*other, first);
        Report(element, "diverged",
               {with, without, "missing from",
                fmt::format("The endpoints did not converge: {} has {}, and {} does not.",
                            trace_[with].endpoint, Name(value, first), trace_[without].endpoint)});
      }
      const std::size_t update = element.remove.value_or(element.add);
      if (visibility_.level == Visibility::Level::kLossy || !IsAcknowledged(update) ||
          present != element.remove.has_value())
        continue;
      Report(element, "lost",
             {update, first, present ? "still in" : "missing from",
              fmt::format("The {} {} was acknowledged, but the final read at {} {} it.",
                          present ? "removal of" : "addition of", Name(value, first),
                          trace_[first].endpoint, present ? "has" : "lacks")});
    }
  }

  /// Whether the level requires `read` to reflect what `earlier` did or saw.
  bool MustReflect(std::size_t read, std::optional<std::size_t> earlier) const {
    if (!earlier || !IsAcknowledged(*earlier)) return false;
    if (visibility_.level == Visibility::Level::kSession)
      return *earlier < read && trace_[*earlier].process == trace_[read].process;
    return trace_[*earlier].return_ns < trace_[read].invoke_ns - visibility_.age_ns;
  }

  /// The call that `read` contradicts by lacking the element.
  std::optional<std::size_t> ProofOfPresence(std::size_t read, const Element& element) const {
    using enum Visibility::Level;
    if (element.remove && element.remove != read &&
        trace_[*element.remove].invoke_ns <= trace_[read].return_ns)
      return std::nullopt;
    if (MustReflect(read, element.add)) return element.add;
    if (visibility_.level == kLinearizable && MustReflect(read, element.first_read))
      return element.first_read;
    if (visibility_.level == kSession && MustReflect(read, element.last_read))
      return element.last_read;
    return std::nullopt;
  }

  void CheckFreshness(std::size_t read) {
    std::size_t missed = 0;
    for (auto& [value, element] : elements_) {
      const bool present = Has(read, value);
      if (present) element.last_read = read;
      if (present && !MustReflect(read, element.remove)) continue;
      const std::optional<std::size_t> proof =
          present ? element.remove : ProofOfPresence(read, element);
      if (!proof || ++missed <= visibility_.versions) continue;
      const std::string_view event = *proof == element.add ? "added" : "read";
      Report(element, "stale",
             {*proof, read, present ? "still in" : "missing from",
              fmt::format("{} {} {}, which {} had {} before.", ReaderOf(read),
                          present ? "has" : "lacks", Name(value, read),
                          trace_[*proof].process == trace_[read].process ? "the same client"
                                                                         : "another client",
                          present ? std::string_view("removed") : event)});
    }
  }

  /// A removal or an update must find its element exactly if a read would have to.
  void CheckLookup(std::size_t call) {
    const Action& action = trace_[call].actions[0];
    Element& element = elements_.at(*action.value);
    const bool found = action.position != 0;
    if (visibility_.versions > 0 || (found && !MustReflect(call, element.remove))) return;
    element.last_read.reset();
    for (auto read = reads_.begin(); !found && read != reads_.lower_bound(call); ++read) {
      if (trace_[read->first].process == trace_[call].process && Has(read->first, *action.value))
        element.last_read = read->first;
    }
    const std::optional<std::size_t> proof =
        found ? element.remove : ProofOfPresence(call, element);
    if (!proof) return;
    Report(element, kWrongReply,
           {*proof, call, found ? "still found by" : "not found by",
            fmt::format("{} at {} {} {}, although it {}.",
                        action.f == "remove" ? "A removal" : "An update", trace_[call].endpoint,
                        found ? "found" : "did not find", Name(*action.value, call),
                        found ? "had been removed" : "was present")});
  }

  /// Of two increments, the later one returns all that the earlier one did, and itself in addition.
  void CheckOrderOfSums() {
    std::vector<std::pair<std::size_t, std::size_t>> by_size;
    for (const auto& [call, values] : reads_) {
      if (!IsRead(call)) by_size.emplace_back(values.size(), call);
    }
    std::ranges::sort(by_size);
    for (std::size_t i = 1; i < by_size.size(); ++i) {
      const std::size_t earlier = by_size[i - 1].second;
      const std::size_t later = by_size[i].second;
      const Action& add = trace_[later].actions[0];
      if (std::ranges::includes(reads_.at(later), reads_.at(earlier)) && !Has(earlier, *add.value))
        continue;
      const std::string text = fmt::format(
          "Two increments of {} returned {} and {}, which fits neither of their orders.", add.key,
          *trace_[earlier].actions[0].position, *add.position);
      findings_.Add({kWrongReply, text, {earlier, later}, {{earlier, later, "contradicts", text}}});
      return;
    }
  }

  const Trace& trace_;
  const bool counter_;
  const Visibility visibility_;
  Findings& findings_;
  std::map<std::int64_t, Element> elements_;
  std::map<std::size_t, std::vector<std::int64_t>> reads_;  // the sorted elements of each
  std::vector<std::size_t> lookups_;                        // removals and updates with a result
  bool has_phantom_ = false;
};

Findings CheckSetsOrCounters(const Trace& trace, bool counter, Visibility visibility,
                             const Expired& expired) {
  const auto misfit = [counter](std::size_t call) {
    return Findings{.undecided = fmt::format("Call {} is not an operation of a {}.", call + 1,
                                             counter ? "counter" : "set")};
  };
  std::map<std::string_view, std::vector<std::size_t>> keys;
  for (std::size_t call = 0; call < trace.size(); ++call) {
    if (!IsSingleAction(trace[call])) return misfit(call);
    keys[trace[call].actions[0].key].push_back(call);
  }
  const FinalReads finals(trace);
  Findings findings;
  std::size_t observed = 0;
  std::size_t acknowledged = 0;
  for (const auto& [key, calls] : keys) {
    SetChecker checker(trace, counter, visibility, findings);
    for (const std::size_t call : calls) {
      if (!checker.Record(call)) return misfit(call);
    }
    if (expired() || !checker.Check(key, finals, expired)) {
      findings.undecided = "The time for checking ran out.";
      break;
    }
    checker.CountAdditions(observed, acknowledged);
  }
  RequireEffectiveRemovals(trace, findings);
  RequireObservedUpdates(observed, acknowledged, findings);
  return findings;
}

}  // namespace

Findings CheckSets(const Trace& trace, Visibility visibility, const Expired& expired) {
  return CheckSetsOrCounters(trace, false, visibility, expired);
}

Findings CheckCounters(const Trace& trace, Visibility visibility, const Expired& expired) {
  return CheckSetsOrCounters(trace, true, visibility, expired);
}

}  // namespace coterie::check
