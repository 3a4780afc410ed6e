#include "check/locks.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <vector>
#include "check/leases.h"

namespace coterie::check {
namespace {

/// The calls that use one lease.
struct LockTenure {
  std::int64_t lease = 0;
  std::optional<std::size_t> grant{};
  std::optional<std::size_t> acquire{};  ///< the first that succeeded
  std::vector<std::size_t> ends{};       ///< releases and revocations, whatever their outcome
};

/// A period in which a client was certain to hold a lock.
struct LockHold {
  std::int64_t from_ns = 0;
  std::int64_t to_ns = 0;
  std::int64_t lease = 0;
  std::size_t acquire = 0;
  std::optional<std::size_t> end{};  ///< the call with which the client gave the lock up
};

struct LockRecord {
  std::vector<LockHold> holds{};
  std::vector<std::size_t> attempts{};  ///< the acquisitions that succeeded or were rejected
};

class LockChecker {
 public:
  explicit LockChecker(const Trace& trace) : trace_(trace) {}

  Findings Check(const Expired& expired) {
    for (std::size_t index = 0; index < trace_.size(); ++index) {
      if (!Index(index))
        return {.undecided = fmt::format("Call {} is not an operation on a lock.", index)};
    }
    for (const auto& [lease, tenure] : tenures_) AddHold(tenure);
    bool contended = false;
    for (auto& [name, lock] : locks_) {
      if (expired()) {
        findings_.undecided = "The check ran out of time.";
        return findings_;
      }
      std::ranges::sort(lock.holds, {}, &LockHold::from_ns);
      CheckHolds(name, lock.holds);
      contended = contended || IsContended(lock);
    }
    if (!contended) {
      findings_.undecided = "No client tried to acquire a lock while another held it.";
    } else if (!acquired_at_end_) {
      findings_.undecided = "No lock could be acquired at the end of the run.";
    }
    return findings_;
  }

 private:
  const Action& ActionOf(std::size_t index) const { return trace_[index].actions.front(); }

  bool Index(std::size_t index) {
    const Call& call = trace_[index];
    if (call.actions.size() != 1 || !call.actions.front().value) return false;
    const Action& action = call.actions.front();
    LockTenure& tenure = tenures_[action.value.value_or(0)];
    tenure.lease = action.value.value_or(0);
    if (action.f == "grant") {
      if (call.ok()) tenure.grant = index;
    } else if (action.f == "acquire") {
      if (call.ok() && !tenure.acquire) tenure.acquire = index;
      if (call.ok() || call.rejected) locks_[action.key].attempts.push_back(index);
      acquired_at_end_ = acquired_at_end_ || (call.ok() && call.final);
    } else if (action.f == "release" || action.f == "revoke") {
      tenure.ends.push_back(index);
    } else {
      return false;
    }
    return true;
  }

  void AddHold(const LockTenure& tenure) {
    if (!tenure.grant || !tenure.acquire) return;
    const std::size_t acquire = *tenure.acquire;
    const std::int64_t expiry_ns =
        LeaseGuaranteedUntil(trace_[*tenure.grant], ActionOf(*tenure.grant).position.value_or(0));
    LockHold hold{trace_[acquire].return_ns, expiry_ns, tenure.lease, acquire};
    if (!tenure.ends.empty() && trace_[tenure.ends.front()].invoke_ns < expiry_ns) {
      hold.end = tenure.ends.front();
      hold.to_ns = trace_[tenure.ends.front()].invoke_ns;
    }
    if (hold.from_ns >= hold.to_ns) return;
    const std::string& name = ActionOf(acquire).key;
    locks_[name].holds.push_back(hold);
    if (!hold.end) return;
    const Call& end = trace_[*hold.end];
    const Action& action = end.actions.front();
    const bool alone = tenure.ends.size() == 1 || trace_[tenure.ends[1]].invoke_ns >= end.return_ns;
    if (end.ok() && action.f == "release" && action.key == name && action.values.empty() && alone &&
        end.return_ns < expiry_ns)
      Report("lost", {acquire, *hold.end}, "not held",
             fmt::format("Lease {} acquired lock {}, but did not hold it any more before its TTL "
                         "had passed.",
                         tenure.lease, name));
  }

  void CheckHolds(std::string_view name, const std::vector<LockHold>& holds) {
    const LockHold* longest = nullptr;
    const LockHold* fenced = nullptr;
    for (const LockHold& hold : holds) {
      const std::optional<std::int64_t> token = ActionOf(hold.acquire).position;
      if (longest != nullptr && hold.from_ns < longest->to_ns) {
        std::vector<std::size_t> calls{longest->acquire, hold.acquire};
        if (longest->end) calls.push_back(*longest->end);
        Report("two-holders", std::move(calls), "still held",
               fmt::format("Lease {} acquired lock {} while lease {} held it: that client had not "
                           "begun to release it, and its TTL had not passed.",
                           hold.lease, name, longest->lease));
      } else if (token && fenced != nullptr && token <= ActionOf(fenced->acquire).position) {
        Report("fencing-token", {fenced->acquire, hold.acquire}, "token not higher",
               fmt::format("Lock {} was acquired with the fencing token {}, and later with {}.",
                           name, ActionOf(fenced->acquire).position.value_or(0), *token));
      }
      if (longest == nullptr || hold.to_ns > longest->to_ns) longest = &hold;
      if (token) fenced = &hold;
    }
  }

  /// Requires: the holds are sorted.
  bool IsContended(const LockRecord& lock) const {
    return std::ranges::any_of(lock.attempts, [&](std::size_t index) {
      const Call& call = trace_[index];
      const auto after =
          std::ranges::lower_bound(lock.holds, call.return_ns, {}, &LockHold::from_ns);
      return after != lock.holds.begin() && std::prev(after)->to_ns > call.invoke_ns;
    });
  }

  void Report(const char* kind, std::vector<std::size_t> calls, const char* label,
              const std::string& explanation) {
    const Anomaly::Edge edge{calls[0], calls[1], label, explanation};
    findings_.Add({kind, explanation, std::move(calls), {edge}});
  }

  const Trace& trace_;
  std::map<std::int64_t, LockTenure> tenures_;
  std::map<std::string_view, LockRecord> locks_;
  bool acquired_at_end_ = false;
  Findings findings_;
};

}  // namespace

Findings CheckLocks(const Trace& trace, const Expired& expired) {
  return LockChecker(trace).Check(expired);
}

}  // namespace coterie::check
