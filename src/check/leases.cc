#include "check/leases.h"

#include <fmt/format.h>
#include <algorithm>
#include <map>
#include <optional>
#include <vector>

namespace coterie::check {
namespace {

constexpr std::int64_t kLeaseMsNs = 1'000'000;
constexpr std::int64_t kLeaseSecondNs = 1000 * kLeaseMsNs;
constexpr std::int64_t kLeaseClockErrorNs = 100 * kLeaseMsNs;

// A stored trace may hold any number, and these two keep the sums from overflowing.
std::int64_t LeaseTime(std::int64_t ns) { return std::clamp(ns, -kNever / 4, kNever / 4); }
std::int64_t LeaseTtlNs(std::int64_t ttl_ms) {
  return std::clamp<std::int64_t>(ttl_ms, 0, kNever / 8 / kLeaseMsNs) * kLeaseMsNs;
}

struct LeaseEvidence {
  bool expired = false;
  bool lasted = false;
  std::optional<std::int64_t> unfinished{};
};

/// Follows the calls of one lease in the order of their invocation.
class LeaseTimeline {
 public:
  LeaseTimeline(const Trace& trace, std::int64_t lease, Findings& findings, LeaseEvidence& evidence)
      : trace_(trace), lease_(lease), findings_(findings), evidence_(evidence) {}

  void Check(const std::vector<std::size_t>& calls) {
    for (const std::size_t index : calls) {
      const Call& call = trace_[index];
      if (call.actions.front().f == "revoke" && call.outcome != Call::Outcome::kFailed)
        revoked_ns_ = std::min(revoked_ns_, call.invoke_ns);
    }
    for (const std::size_t index : calls) {
      if (!reported_) Visit(index);
    }
    if (attached_ns_ != kNever && !ended_) evidence_.unfinished = lease_;
  }

 private:
  void Visit(std::size_t index) {
    const Call& call = trace_[index];
    const Action& action = call.actions.front();
    if (action.f == "renew") served_ns_ = 0;
    if (!call.ok()) return;
    if (action.f == "grant") {
      ttl_ms_ = action.position.value_or(0);
      renewed_ = index;
    }
    if (!renewed_ || action.f == "grant") return;
    if (action.f == "revoke") {
      if (call.invoke_ns > trace_[*renewed_].invoke_ns) End(index);
    } else if (action.values.empty()) {
      VisitGone(index, *renewed_);
    } else {
      VisitAlive(index, *renewed_);
    }
  }

  void VisitGone(std::size_t index, std::size_t renewed) {
    const Call& call = trace_[index];
    const bool read = call.actions.front().f == "read";
    if (read && call.invoke_ns < attached_ns_) return;
    // A server refuses to renew an expired lease before it has deleted the keys.
    if (read) End(index);
    if (revoked_ns_ <= call.return_ns) return;
    if (call.return_ns >= LeaseGuaranteedUntil(trace_[renewed], ttl_ms_)) {
      evidence_.expired = evidence_.expired || read;
      return;
    }
    const std::int64_t age_ns = LeaseTime(call.return_ns) - LeaseTime(trace_[renewed].invoke_ns);
    Report("early-expiry", renewed, index, "gone within its TTL",
           fmt::format("Lease {} has a TTL of {} ms, but {} was gone {} ms after its last grant or "
                       "renewal began.",
                       lease_, ttl_ms_, read ? "its key" : "it", age_ns / kLeaseMsNs));
  }

  void VisitAlive(std::size_t index, std::size_t renewed) {
    const Call& call = trace_[index];
    const Action& action = call.actions.front();
    if (ended_ && trace_[*ended_].return_ns < call.invoke_ns) {
      Report("stale", *ended_, index, "alive after its end",
             fmt::format("Lease {} had ended, but a later {} still found it.", lease_, action.f));
    } else if (action.f == "attach") {
      attached_ns_ = std::min(attached_ns_, call.return_ns);
    } else if (action.f == "renew") {
      renewed_ = index;
    } else {
      const std::int64_t age_ns = LeaseTime(call.invoke_ns) - LeaseTime(trace_[renewed].invoke_ns);
      evidence_.lasted = evidence_.lasted || age_ns > LeaseTtlNs(ttl_ms_) / 2;
      if (call.final) CountService(index, renewed);
    }
  }

  /// A new leader starts the TTL again, so only the time after the faults counts. A long gap
  /// between two reads counts as one second, because the server may have stood still.
  void CountService(std::size_t index, std::size_t renewed) {
    const std::int64_t now_ns = LeaseTime(trace_[index].invoke_ns);
    served_ns_ += std::clamp<std::int64_t>(now_ns - read_ns_.value_or(now_ns), 0, kLeaseSecondNs);
    read_ns_ = now_ns;
    if (served_ns_ <= (2 * LeaseTtlNs(ttl_ms_)) + (kLeaseGraceSeconds * kLeaseSecondNs)) return;
    Report("late-expiry", renewed, index, "never expired",
           fmt::format("Lease {} has a TTL of {} ms, but its key still existed after {} s without "
                       "a renewal or a fault.",
                       lease_, ttl_ms_, served_ns_ / kLeaseSecondNs));
  }

  void End(std::size_t index) {
    if (!ended_ || trace_[index].return_ns < trace_[*ended_].return_ns) ended_ = index;
  }

  void Report(const char* kind, std::size_t from, std::size_t to, const char* label,
              const std::string& explanation) {
    reported_ = true;
    findings_.Add({kind, explanation, {from, to}, {{from, to, label, explanation}}});
  }

  const Trace& trace_;
  const std::int64_t lease_;
  Findings& findings_;
  LeaseEvidence& evidence_;
  std::int64_t ttl_ms_ = 0;
  std::optional<std::size_t> renewed_;  // the last successful grant or renewal
  std::optional<std::size_t> ended_;    // the first call that proved the key deleted
  std::int64_t attached_ns_ = kNever;
  std::int64_t revoked_ns_ = kNever;
  std::optional<std::int64_t> read_ns_;
  std::int64_t served_ns_ = 0;
  bool reported_ = false;
};

bool IsLeaseCall(const Call& call) {
  if (call.actions.size() != 1 || !call.actions.front().value) return false;
  const std::string& f = call.actions.front().f;
  return f == "grant" || f == "attach" || f == "renew" || f == "read" || f == "revoke";
}

}  // namespace

std::int64_t LeaseGuaranteedUntil(const Call& call, std::int64_t ttl_ms) {
  const std::int64_t ttl_ns = LeaseTtlNs(ttl_ms);
  return LeaseTime(call.invoke_ns) + ttl_ns - (ttl_ns / 100) - kLeaseClockErrorNs;
}

Findings CheckLeases(const Trace& trace, const Expired& expired) {
  std::map<std::int64_t, std::vector<std::size_t>> leases;
  for (std::size_t index = 0; index < trace.size(); ++index) {
    if (!IsLeaseCall(trace[index]))
      return {.undecided = fmt::format("Call {} is not an operation on a lease.", index)};
    leases[trace[index].actions.front().value.value_or(0)].push_back(index);
  }
  Findings findings;
  LeaseEvidence evidence;
  for (const auto& [lease, calls] : leases) {
    if (expired()) {
      findings.undecided = "The check ran out of time.";
      return findings;
    }
    LeaseTimeline(trace, lease, findings, evidence).Check(calls);
  }
  if (evidence.unfinished) {
    findings.undecided = fmt::format("No call saw lease {} end.", *evidence.unfinished);
  } else if (!evidence.expired) {
    findings.undecided = "No lease was seen to expire.";
  } else if (!evidence.lasted) {
    findings.undecided = "No lease was seen alive in the second half of its TTL.";
  }
  return findings;
}

}  // namespace coterie::check
