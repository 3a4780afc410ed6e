#include "node/ordered/membership.h"

#include <algorithm>

#include "node/control/apply.h"

namespace coterie::node {

namespace {

// A learner this close behind has what an election or a commit will ask of it.
constexpr std::uint64_t kCaughtUpEntries = 256;
constexpr Duration kPause = 200ms;
constexpr Duration kIdle = 1s;
constexpr Duration kPatience = 10s;
// A node that is stopping has just given its leaderships away, and is gone before this ends.
constexpr Duration kPreferredLeaderDelay = 3s;

bool Has(const std::vector<NodeId>& nodes, NodeId node) {
  return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
}

std::vector<NodeId> Sorted(std::vector<NodeId> nodes) {
  std::sort(nodes.begin(), nodes.end());
  return nodes;
}

}  // namespace

std::optional<raft::Configuration> NextConfiguration(const raft::Configuration& current,
                                                     const GroupPlan& plan,
                                                     const std::function<bool(NodeId)>& caught_up) {
  raft::Configuration next;
  bool complete = true;
  for (const NodeId node : plan.voters) {
    const bool votes = Has(current.voters, node);
    if (votes || (Has(current.learners, node) && caught_up(node))) {
      next.voters.push_back(node);
    } else {
      complete = false;
    }
  }
  if (!complete) {
    for (const NodeId node : current.voters) {
      const bool may_stay = Has(plan.learners, node) || Has(plan.leaving, node);
      if (may_stay && !Has(plan.voters, node)) next.voters.push_back(node);
    }
  }
  for (const std::vector<NodeId>* all : {&plan.voters, &plan.learners}) {
    for (const NodeId node : *all) {
      if (!Has(next.voters, node) && !Has(next.learners, node)) next.learners.push_back(node);
    }
  }
  if (next.voters.empty()) return std::nullopt;
  next.voters = Sorted(std::move(next.voters));
  next.learners = Sorted(std::move(next.learners));
  next.leases = plan.leases;
  const bool there = next.voters == Sorted(current.voters) &&
                     next.learners == Sorted(current.learners) && next.leases == current.leases;
  if (there) return std::nullopt;
  return next;
}

Membership::Membership(runtime::World& world, RaftGroup& group, Wanted wanted)
    : world_(world), group_(group), wanted_(std::move(wanted)) {}

void Membership::Wake() {
  RaftReplica& replica = group_.replica();
  if (replica.status().leading) replica.leadership_changed().NotifyAll();
}

bool Membership::CaughtUp(NodeId node) const {
  const raft::Raft& core = group_.replica().core();
  return core.IsReplicating(node) && core.MatchIndex(node) > LogIndex() &&
         core.MatchIndex(node).value + kCaughtUpEntries >= core.last_index().value;
}

runtime::Task<bool> Membership::SeekPreferredLeader(std::vector<NodeId> leaders) {
  const raft::Raft& core = group_.replica().core();
  const bool misplaced = !leaders.empty() && !Has(leaders, core.self());
  std::erase_if(leaders, [&](NodeId node) { return !misplaced || !CaughtUp(node); });
  if (leaders.empty()) {
    transfer_term_ = Term();
  } else if (transfer_term_ != core.term()) {
    transfer_term_ = core.term();
    transfer_at_ = world_.Now() + kPreferredLeaderDelay;
  } else if (world_.Now() >= transfer_at_) {
    transfer_term_ = Term();
    // By shard, so that the leaders of a keyspace are spread over the data center.
    std::vector<NodeId> chosen(1, leaders[group_.shard().value % leaders.size()]);
    const Instant deadline = world_.Now() + kPreferredLeaderDelay;
    co_await group_.HandOver(std::move(chosen), deadline);
  }
  co_return misplaced;
}

runtime::Task<bool> Membership::Step() {
  RaftReplica& replica = group_.replica();
  if (!replica.ConfigurationSettled()) co_return true;
  const auto plan = wanted_();
  if (!plan) co_return false;
  const raft::Configuration current = replica.core().configuration();
  auto next = NextConfiguration(current, *plan, [this](NodeId node) { return CaughtUp(node); });
  if (!next && !plan->leaders.empty()) {
    const bool misplaced = co_await SeekPreferredLeader(plan->leaders);
    if (misplaced) co_return true;
  }
  if (!next) co_return Sorted(current.voters) != Sorted(plan->voters);
  const NodeId self = replica.core().self();
  const Instant deadline = world_.Now() + kPatience;
  if (Has(current.voters, self) && !Has(next->voters, self)) {
    co_await group_.HandOver(next->voters, deadline);
    co_return true;
  }
  auto changed = co_await replica.ChangeMembership(*next, deadline);
  if (changed) {
    world_.log().Info("raft", "shard {}: {} voters, {} learners{}", group_.shard().value,
                      next->voters.size(), next->learners.size(), next->leases ? ", leases" : "");
  } else if (changed.error().code != ErrorCode::kProposalDropped) {
    world_.log().Warn("raft", "shard {}: membership: {}", group_.shard().value,
                      Describe(changed.error()));
  }
  co_return true;
}

runtime::Task<void> Membership::Loop() {
  // The control group changes also while this node follows no map, as after a damaged log.
  const bool polls = group_.shard() == kControlShard || group_.shard() == kMainShard;
  runtime::Notification& changed = group_.replica().leadership_changed();
  for (;;) {
    const bool leads = group_.replica().status().leading;
    bool soon = false;
    if (leads) soon = co_await Step();
    if (soon || (leads && polls)) {
      co_await changed.WaitUntil(world_.Now() + (soon ? kPause : kIdle));
    } else {
      co_await changed.Wait();
    }
  }
}

}  // namespace coterie::node
