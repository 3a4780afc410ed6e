#include "verify/guarantees/availability.h"

#include <fmt/format.h>
#include <algorithm>
#include <span>
#include <utility>
#include "keyspace/explain.h"
#include "keyspace/leaderless.h"
#include "keyspace/pbft.h"
#include "keyspace/sites.h"
#include "keyspace/tables.h"
#include "keyspace/traits.h"

namespace coterie::verify {
namespace {

using Duty = Observation::Duty;
using NodeSet = std::set<std::string>;
using CallSpan = std::span<const check::Call>;
/// An endpoint, and whether the calls write.
using CallGroup = std::pair<std::string, bool>;

/// A lease may let a node serve for a moment after it has lost its quorum.
constexpr Duration kLeaseRemainder = 1s;
constexpr std::size_t kFailedAttemptsMin = 3;
constexpr std::size_t kBaselineCalls = 5000;

std::size_t CountAmong(const Placement::Replicas& replicas, const NodeSet& nodes) {
  return static_cast<std::size_t>(
      std::ranges::count_if(replicas, [&nodes](const auto& one) { return nodes.contains(one); }));
}

bool HasMajorityOf(const Placement::Replicas& replicas, const NodeSet& nodes) {
  return 2 * CountAmong(replicas, nodes) > replicas.size();
}

/// The running nodes that `node` has a link to, including itself.
NodeSet ReachedBy(const std::string& node, const Placement& placement, const Fault& fault) {
  NodeSet reached;
  for (const auto& [other, domain] : placement.domains) reached.insert(other);
  for (const std::string& stopped : fault.stopped) reached.erase(stopped);
  for (const auto& [first, second] : fault.cut) {
    if (first == node) reached.erase(second);
    if (second == node) reached.erase(first);
  }
  return reached;
}

/// What one node can use during a fault.
class NodeSide {
 public:
  NodeSide(const std::string& node, const Placement& placement, const Fault& fault)
      : node_(node),
        placement_(placement),
        promise_(placement.promise),
        reached_(ReachedBy(node, placement, fault)),
        healthy_(reached_),
        closed_(std::ranges::all_of(
            reached_,
            [&](const auto& other) { return ReachedBy(other, placement, fault) == reached_; })),
        // A leader with a full disk refuses writes for all nodes, and no guarantee says otherwise.
        declared_(placement.settled && fault.kind != "disk-full") {
    for (const std::string& impaired : fault.impaired) healthy_.erase(impaired);
  }

  bool MustServe(Service::Need need, bool writes) const {
    using enum Service::Need;
    if (!declared_ || need == kNothingPromised || !healthy_.contains(node_)) return false;
    if (!closed_ && !ServesWithoutSides(need)) return false;
    const auto has_majority = [this](const auto& group) { return HasMajorityOf(group, healthy_); };
    const bool needs_control =
        need == kControlMajority || (need == kQuorum && keyspace::TraitsOf(promise_).appointed);
    if (needs_control && (2 * healthy_.size() <= placement_.domains.size() ||
                          !std::ranges::all_of(placement_.control, has_majority)))
      return false;
    return std::ranges::all_of(placement_.shards, [&](const Placement::Replicas& replicas) {
      return need == kAnyReplica ? CountAmong(replicas, healthy_) > 0 : HasQuorum(replicas, writes);
    });
  }

  /// No shard can acknowledge a write on this side.
  bool LacksWriteQuorum(Service::Need need) const {
    return need != Service::Need::kNothingPromised && placement_.settled && closed_ &&
           reached_.contains(node_) && MostReachable() < WriteQuorum(need);
  }

  std::size_t FewestReachable() const {
    std::size_t fewest = reached_.size();
    for (const auto& shard : placement_.shards)
      fewest = std::min(fewest, CountAmong(shard, reached_));
    return fewest;
  }

  std::size_t MostReachable() const {
    std::size_t most = 0;
    for (const auto& shard : placement_.shards) most = std::max(most, CountAmong(shard, reached_));
    return most;
  }

  bool closed() const { return closed_; }

  bool LostLeader() const { return !std::ranges::includes(reached_, placement_.leaders); }

 private:
  /// In a bridge or a ring, a node may reach a majority but not the leader, or may forward to a
  /// replica that reaches less than itself.
  bool ServesWithoutSides(Service::Need need) const {
    const keyspace::Traits& traits = keyspace::TraitsOf(promise_);
    const bool elects = traits.agreement == keyspace::Agreement::kLog && !traits.appointed;
    if (elects && reached_.size() == placement_.domains.size()) return true;
    const bool coordinates = traits.agreement != keyspace::Agreement::kLog &&
                             !keyspace::IsByzantine(promise_) && !keyspace::HasSites(promise_);
    return (coordinates || need == Service::Need::kAnyReplica) &&
           std::ranges::all_of(placement_.shards, [this](const Placement::Replicas& replicas) {
             return std::ranges::count(replicas, node_) > 0;
           });
  }

  std::string DomainOf(const std::string& node) const {
    const auto found = placement_.domains.find(node);
    return found == placement_.domains.end() ? node : found->second;
  }

  bool HasQuorum(Placement::Replicas replicas, bool writes) const {
    if (keyspace::HasSites(promise_))
      std::erase_if(replicas, [this](const auto& one) { return DomainOf(one) != DomainOf(node_); });
    if (keyspace::HasSites(promise_) || keyspace::HoldsTables(promise_))
      return HasMajorityOf(replicas, healthy_);
    const keyspace::Quorums quorums = keyspace::QuorumsOf(promise_);
    const std::size_t count = CountAmong(replicas, healthy_);
    if (quorums.may_lose) return count > 0 && count + *quorums.may_lose >= promise_.replicas;
    if (!writes || !keyspace::IsLeaderless(promise_))
      return count >= (writes ? quorums.write : quorums.read);
    NodeSet domains;
    for (const std::string& replica : replicas) {
      if (healthy_.contains(replica)) domains.insert(DomainOf(replica));
    }
    return domains.size() >= quorums.write;
  }

  /// The fewest replicas that can acknowledge a write; 0 if that is not known.
  std::size_t WriteQuorum(Service::Need need) const {
    const std::size_t replicas = placement_.shards.empty() ? 0 : placement_.shards.front().size();
    if (replicas != promise_.replicas || keyspace::HasSites(promise_)) return 0;
    if (keyspace::HoldsTables(promise_))
      return need == Service::Need::kQuorum ? (replicas / 2) + 1 : 0;
    if (promise_.on_timeout == keyspace::OnTimeout::kDegrade) return 0;
    if (promise_.ack == keyspace::Ack::kSync) return std::min<std::size_t>(replicas, 2);
    return keyspace::QuorumsOf(promise_).write;
  }

  const std::string& node_;
  const Placement& placement_;
  const keyspace::Promise& promise_;
  const NodeSet reached_;
  NodeSet healthy_;
  const bool closed_;  // the nodes that it reaches all reach the same ones
  const bool declared_;
};

bool WasServed(const check::Call& call) { return call.ok() || call.rejected; }

CallSpan CallsBefore(CallSpan calls, std::int64_t time_ns) {
  const auto end = std::ranges::lower_bound(calls, time_ns, {}, &check::Call::invoke_ns);
  return {calls.begin(), end};
}

/// The calls that began and ended within a period.
class CallWindow {
 public:
  /// Only the groups of calls that worked before the fault can show its effect.
  CallWindow(CallSpan trace, const Fault& fault, std::int64_t from_ns, std::int64_t to_ns)
      : from_ns_(from_ns), to_ns_(to_ns) {
    const CallSpan before = CallsBefore(trace, fault.from_ns);
    for (const check::Call& call : before.last(std::min(before.size(), kBaselineCalls))) {
      if (WasServed(call)) groups_.try_emplace({call.endpoint, call.writes});
    }
    for (const check::Call& call : trace.subspan(CallsBefore(trace, from_ns).size())) {
      if (call.invoke_ns >= to_ns) break;
      const auto group = groups_.find({call.endpoint, call.writes});
      if (group != groups_.end() && call.return_ns <= to_ns) group->second.push_back(&call);
    }
  }

  using Calls = std::vector<const check::Call*>;
  const std::map<CallGroup, Calls>& groups() const { return groups_; }

  /// The duty is met by a call for which `meets` holds, and which began at least `skip` into the
  /// period. `failure` completes the sentence "NODE ... for 30 s".
  Observation Await(Observation seen, const Calls& calls, bool (*meets)(const check::Call&),
                    Duration skip, std::string_view failure) const {
    std::size_t failures = 0;
    const check::Call* last_failure = nullptr;
    std::optional<std::int64_t> since_ns;
    for (const check::Call* const call : calls) {
      if (!meets(*call)) {
        ++failures;
        last_failure = call;
        since_ns.reset();
        continue;
      }
      if (!since_ns) since_ns = call->return_ns;
      if (Duration(call->invoke_ns - from_ns_) < skip) continue;
      seen.answer = check::Answer::kOk;
      seen.delay_ns = *since_ns - from_ns_;
      return seen;
    }
    if (last_failure == nullptr) return seen;
    seen.failing = true;
    const bool recovery = seen.duty == Duty::kRecover;
    const Duration bound = recovery ? kRecoveryBound : kFailoverBound;
    if (failures < kFailedAttemptsMin || Duration(to_ns_ - from_ns_) < bound ||
        Duration(last_failure->return_ns - from_ns_) < bound * 2 / 3)
      return seen;
    seen.answer = check::Answer::kViolation;
    seen.violation = fmt::format("{} {} {} for {} s {} \"{}\". The last of {} attempts: {}",
                                 seen.node, failure, seen.writes ? "write" : "read", bound / 1s,
                                 recovery ? "after" : "during", seen.fault.name, failures,
                                 last_failure->ok() ? "it succeeded." : last_failure->error);
    return seen;
  }

 private:
  const std::int64_t from_ns_;
  const std::int64_t to_ns_;
  std::map<CallGroup, Calls> groups_;
};

bool WasRefusedPromptly(const check::Call& call) {
  return !call.ok() && Duration(call.return_ns - call.invoke_ns) < kPromptRefusal;
}

Observation ObserveRoundTrips(Observation seen, const CallWindow::Calls& calls) {
  constexpr std::ptrdiff_t kSamplesMin = 3;
  seen.duty = Duty::kMeasure;
  if (std::ranges::count_if(calls, &check::Call::ok) < kSamplesMin) return seen;
  std::int64_t fastest_ns = check::kNever;
  for (const check::Call* const call : calls) {
    if (call->ok()) fastest_ns = std::min(fastest_ns, call->return_ns - call->invoke_ns);
  }
  seen.answer = check::Answer::kOk;
  // A timer may fire slightly early.
  seen.round_trips = (fastest_ns + (seen.fault.delay_ns / 10)) / (2 * seen.fault.delay_ns);
  return seen;
}

/// A removal or an update that did not find its element has only read.
bool NeededWriteQuorum(const check::Call* call) {
  return call->ok() && std::ranges::none_of(call->actions, [](const check::Action& action) {
           return (action.f == "remove" || action.f.starts_with("update")) && action.position == 0;
         });
}

Observation ObserveWithholding(Observation seen, const CallWindow::Calls& calls) {
  seen.duty = Duty::kWithhold;
  if (calls.empty()) return seen;
  seen.answer = check::Answer::kOk;
  const auto acknowledged = std::ranges::find_if(calls, NeededWriteQuorum);
  if (acknowledged == calls.end()) return seen;
  seen.answer = check::Answer::kViolation;
  seen.violation = fmt::format(
      "{} acknowledged a write at {:.3f} s, during \"{}\", while it reached only {} of the "
      "replicas.",
      seen.node, static_cast<double>((*acknowledged)->return_ns) / 1e9, seen.fault.name,
      seen.reachable);
  return seen;
}

}  // namespace

std::vector<Observation> ObserveFault(const check::Trace& trace, const ServiceClaim& claim,
                                      const Placement& placement, const FaultPeriod& period) {
  const CallWindow window(trace, period.fault, period.begun_ns,
                          std::min(period.healing_ns, period.until_ns));
  const keyspace::Promise& promise = placement.promise;
  const keyspace::Traits& traits = keyspace::TraitsOf(promise);
  const bool by_majority =
      !traits.has_quorums && !traits.appointed && !keyspace::IsByzantine(promise);
  // A range keyspace retries a request until its timeout.
  const bool prompt = claim.prompt && by_majority && traits.model != keyspace::Model::kRanges;
  std::vector<Observation> all;
  for (const auto& [group, calls] : window.groups()) {
    const auto& [endpoint, writes] = group;
    const auto node = claim.nodes.find(endpoint);
    if (node == claim.nodes.end()) continue;
    const NodeSide side(node->second, placement, period.fault);
    const Service::Need need = writes ? claim.service.writes : claim.service.reads;
    Observation seen{.fault = period.fault, .node = node->second, .writes = writes};
    if (period.fault.delay_ns > 0) all.push_back(ObserveRoundTrips(seen, calls));
    if (side.MustServe(need, writes) && (side.closed() || !claim.locks_tables)) {
      seen.reachable = side.FewestReachable();
      seen.leader_lost = side.LostLeader();
      all.push_back(window.Await(seen, calls, WasServed, kLeaseRemainder, "served no"));
    } else if (writes && claim.direct && side.LacksWriteQuorum(need)) {
      seen.reachable = side.MostReachable();
      all.push_back(ObserveWithholding(seen, calls));
      if (!prompt) continue;
      seen.duty = Duty::kRefuse;
      all.push_back(window.Await(seen, calls, WasRefusedPromptly, 0s, "promptly refused no"));
    }
  }
  return all;
}

std::vector<Observation> ObserveRecovery(const check::Trace& trace, const ServiceClaim& claim,
                                         const FaultPeriod& period) {
  const CallWindow window(trace, period.fault, period.fault.to_ns, period.until_ns);
  std::vector<Observation> all;
  for (const auto& [group, calls] : window.groups()) {
    const auto node = claim.nodes.find(group.first);
    if (node == claim.nodes.end()) continue;
    const Observation seen{.duty = Duty::kRecover,
                           .fault = period.fault,
                           .node = node->second,
                           .writes = group.second};
    all.push_back(window.Await(seen, calls, WasServed, 0s, "served no"));
  }
  return all;
}

}  // namespace coterie::verify
