#include "check/watches.h"

#include <fmt/format.h>
#include <algorithm>
#include <compare>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace coterie::check {
namespace {

struct WatchedChange {
  std::size_t put = 0;
  std::optional<std::int64_t> revision{};
  std::size_t witness = 0;  ///< the call that showed the revision
  bool delivered = false;
  bool reported = false;
};

/// An event's arrival in a session.
struct WatchArrival {
  std::uint64_t process = 0;
  std::int64_t value = 0;
  std::size_t call = 0;
  std::size_t event = 0;
  friend auto operator<=>(const WatchArrival&, const WatchArrival&) = default;
};

/// The highest revision among the puts that had been acknowledged at some time.
struct WatchHighWater {
  std::int64_t time_ns = 0;
  std::int64_t revision = 0;
  std::size_t put = 0;
};

class WatchTraceChecker {
 public:
  WatchTraceChecker(const Trace& trace, WatchDelivery delivery)
      : trace_(trace), events_(delivery == WatchDelivery::kEvents) {}

  Findings Check(const Expired& expired) {
    for (std::size_t index = 0; index < trace_.size(); ++index) {
      if (!Index(index))
        return {.undecided =
                    fmt::format("Call {} is neither a watch nor a put of a unique value.", index)};
    }
    if (!ForEachWatch(&WatchTraceChecker::MatchWithPuts, expired)) return findings_;
    std::ranges::sort(arrivals_);
    OrderChanges();
    CheckRealTime();
    if (!ForEachWatch(&WatchTraceChecker::CheckOrder, expired) ||
        !ForEachWatch(&WatchTraceChecker::CheckComplete, expired))
      return findings_;
    findings_.undecided = MissingEvidence();
    return findings_;
  }

 private:
  const Action& ActionOf(std::size_t index) const { return trace_[index].actions.front(); }

  bool Index(std::size_t index) {
    const Call& call = trace_[index];
    if (call.actions.size() != 1) return false;
    const Action& action = call.actions.front();
    if (!action.value || (call.ok() && !action.position)) return false;
    if (action.f == "watch") {
      if (call.ok()) watches_.push_back(index);
      if (call.final) final_endpoints_[call.endpoint] |= call.ok() && !action.values.empty();
      return action.values.size() == action.positions.size();
    }
    if (action.f != "put") return false;
    if (call.ok()) high_water_.push_back({call.return_ns, action.position.value_or(0), index});
    const WatchedChange change{index, call.ok() ? action.position : std::nullopt, index};
    return changes_.emplace(*action.value, change).second;
  }

  bool ForEachWatch(void (WatchTraceChecker::*visit)(std::size_t), const Expired& expired) {
    for (const std::size_t index : watches_) {
      if (findings_.anomalies.size() == kAnomaliesMax) return false;
      if (expired()) {
        findings_.undecided = "The check ran out of time.";
        return false;
      }
      (this->*visit)(index);
    }
    return true;
  }

  void MatchWithPuts(std::size_t index) {
    const Action& action = ActionOf(index);
    for (std::size_t event = 0; event < action.values.size(); ++event) {
      const std::int64_t value = action.values[event];
      const std::int64_t revision = action.positions[event];
      const auto found = changes_.find(value);
      if (found == changes_.end() || ActionOf(found->second.put).key != action.key) {
        findings_.Add({"phantom",
                       fmt::format("A watch of {} delivered {}, which no client wrote there.",
                                   action.key, value),
                       {index}});
        continue;
      }
      WatchedChange& change = found->second;
      const Call& put = trace_[change.put];
      if (put.outcome == Call::Outcome::kFailed || put.invoke_ns > trace_[index].return_ns) {
        Report(change, "phantom", change.put, index, "not applied",
               fmt::format("A watch delivered {}, whose put had failed or not begun.", value));
      } else if (change.revision && *change.revision != revision) {
        Report(change, "duplicate", change.witness, index, "second revision",
               fmt::format("The put of {} has the revisions {} and {}.", value, *change.revision,
                           revision));
      } else if (!change.revision) {
        change.revision = revision;
        change.witness = index;
      }
      change.delivered = true;
      if (events_) arrivals_.push_back({trace_[index].process, value, index, event});
    }
  }

  void OrderChanges() {
    for (const auto& [value, change] : changes_) {
      if (change.revision)
        prefixes_[ActionOf(change.put).key].emplace_back(*change.revision, value);
    }
    for (auto& [prefix, ordered] : prefixes_) std::ranges::sort(ordered);
    std::ranges::sort(high_water_, {}, &WatchHighWater::time_ns);
    for (std::size_t i = 1; i < high_water_.size(); ++i) {
      const WatchHighWater& before = high_water_[i - 1];
      if (before.revision > high_water_[i].revision)
        high_water_[i] = {high_water_[i].time_ns, before.revision, before.put};
    }
  }

  const WatchHighWater* AcknowledgedBefore(std::int64_t time_ns) const {
    const auto after = std::ranges::lower_bound(high_water_, time_ns, {}, &WatchHighWater::time_ns);
    return after == high_water_.begin() ? nullptr : &*std::prev(after);
  }

  void CheckRealTime() {
    for (const auto& [prefix, ordered] : prefixes_) {
      for (const auto& [revision, value] : ordered) {
        WatchedChange& change = changes_[value];
        const WatchHighWater* const earlier = AcknowledgedBefore(trace_[change.put].invoke_ns);
        if (earlier == nullptr || earlier->revision < revision) continue;
        Report(change, "reordered", earlier->put, change.put, "revision not higher",
               fmt::format("The put of {} has revision {}, but began after revision {} had been "
                           "acknowledged.",
                           value, revision, earlier->revision));
      }
    }
  }

  const WatchArrival* FirstArrival(std::uint64_t process, std::int64_t value) const {
    const auto found = std::ranges::lower_bound(arrivals_, WatchArrival{process, value});
    const bool same =
        found != arrivals_.end() && found->process == process && found->value == value;
    return same ? &*found : nullptr;
  }

  void CheckOrder(std::size_t index) {
    const Action& action = ActionOf(index);
    const std::uint64_t process = trace_[index].process;
    std::int64_t last = action.value.value_or(0);
    if (action.position < last)
      findings_.Add({"reordered",
                     fmt::format("A watch of {} after revision {} went back to revision {}.",
                                 action.key, last, action.position.value_or(0)),
                     {index}});
    if (!events_) return;
    const std::int64_t start =
        starts_.try_emplace(std::pair(process, std::string_view(action.key)), last).first->second;
    for (std::size_t event = 0; event < action.values.size(); ++event) {
      const std::int64_t value = action.values[event];
      const std::int64_t revision = action.positions[event];
      const std::int64_t before = std::exchange(last, std::max(last, revision));
      const WatchArrival* const first = FirstArrival(process, value);
      if (revision > before || first == nullptr) continue;
      WatchedChange& change = changes_[value];
      if (first->call != index || first->event != event) {
        Report(change, "duplicate", first->call == index ? change.put : first->call, index,
               "delivered again", fmt::format("A watcher received {} twice.", value));
      } else if (revision <= start) {
        Report(change, "duplicate", change.put, index, "delivered again",
               fmt::format("A watch that resumed after revision {} delivered {} of revision {}.",
                           start, value, revision));
      } else {
        Report(change, "reordered", change.put, index, "delivered late",
               fmt::format("A watcher received {} of revision {} after revision {}.", value,
                           revision, before));
      }
    }
  }

  void CheckComplete(std::size_t index) {
    const Action& action = ActionOf(index);
    std::vector<std::int64_t> values = action.values;
    std::ranges::sort(values);
    if (const auto twice = std::ranges::adjacent_find(values);
        twice != values.end() && changes_.contains(*twice))
      Report(changes_[*twice], "duplicate", changes_[*twice].put, index, "delivered twice",
             fmt::format("One result of a watch has {} twice.", *twice));
    const std::int64_t claimed = action.position.value_or(0);
    const WatchHighWater* const known =
        events_ ? nullptr : AcknowledgedBefore(trace_[index].invoke_ns);
    const std::int64_t needed = known == nullptr ? claimed : std::max(claimed, known->revision);
    const auto& ordered = prefixes_[action.key];
    const std::pair<std::int64_t, std::int64_t> after{events_ ? action.value.value_or(0) : 0,
                                                      INT64_MAX};
    for (auto next = std::ranges::upper_bound(ordered, after);
         next != ordered.end() && next->first <= needed; ++next) {
      const auto [revision, value] = *next;
      if (std::ranges::binary_search(values, value)) continue;
      WatchedChange& change = changes_[value];
      if (change.reported) continue;
      const bool lost = revision <= claimed;
      Report(change, lost ? "lost" : "stale", change.witness, index, "missing from",
             lost ? fmt::format("A watch of {} reached revision {} without {} of revision {}.",
                                action.key, claimed, value, revision)
                  : fmt::format("A query of {} lacks {} of revision {}, which was applied before "
                                "the query began.",
                                action.key, value, revision));
    }
  }

  std::string MissingEvidence() const {
    for (const Call& call : trace_) {
      const Action& action = call.actions.front();
      const std::int64_t value = action.value.value_or(0);
      if (call.ok() && action.f == "put" && !changes_.at(value).delivered)
        return fmt::format("No watch reached the put of {}.", value);
    }
    for (const auto& [endpoint, delivered] : final_endpoints_) {
      if (!delivered) return fmt::format("The final watch at {} delivered nothing.", endpoint);
    }
    return final_endpoints_.empty() ? "The trace has no final watch." : "";
  }

  /// Each change is reported once, however many watchers it affects.
  void Report(WatchedChange& change, const char* kind, std::size_t from, std::size_t to,
              const char* label, const std::string& explanation) {
    if (std::exchange(change.reported, true)) return;
    findings_.Add({kind, explanation, {from, to}, {{from, to, label, explanation}}});
  }

  const Trace& trace_;
  const bool events_;
  std::vector<std::size_t> watches_;  // those that succeeded
  std::map<std::int64_t, WatchedChange> changes_;
  /// The revisions and values of each prefix, ascending.
  std::map<std::string_view, std::vector<std::pair<std::int64_t, std::int64_t>>> prefixes_;
  std::vector<WatchHighWater> high_water_;
  std::vector<WatchArrival> arrivals_;
  /// The revision after which a session began to watch a prefix.
  std::map<std::pair<std::uint64_t, std::string_view>, std::int64_t> starts_;
  std::map<std::string_view, bool> final_endpoints_;
  Findings findings_;
};

}  // namespace

Findings CheckWatches(const Trace& trace, WatchDelivery delivery, const Expired& expired) {
  return WatchTraceChecker(trace, delivery).Check(expired);
}

}  // namespace coterie::check
