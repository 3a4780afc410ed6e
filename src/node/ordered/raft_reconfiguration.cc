// The pace of elections, transfers of leadership and changes of membership.

#include <algorithm>
#include <utility>

#include "consensus/raft/configuration.h"
#include "node/ordered/raft_replica.h"

namespace coterie::node {

namespace {
constexpr std::uint64_t kLateElectionsPart = 32;  // one in so many starts all the same

/// How late `timer` has fired. Timer::at may be on another time line than Executor::Now.
Duration LatenessOf(runtime::Executor& executor, runtime::Timer& timer) {
  const Instant due = timer.at();
  executor.Arm(timer, executor.Now());
  executor.Disarm(timer);
  return timer.at() - due;
}
}  // namespace

// A late timer shows an overloaded reactor. Thousands of elections at once, as after a restart,
// would all time out and start again, so most of them wait.
void RaftReplica::Tick() {
  const bool postponed = sparse_ && !leading() && !core_.AwaitsLeaseEnd() &&
                         LatenessOf(world_.executor(), timer_) > options_.raft.heartbeat_interval &&
                         random_.Below(kLateElectionsPart) != 0;
  if (postponed) {
    const Duration pause(random_.Between(0, options_.raft.election_timeout.count()));
    world_.executor().Arm(timer_, world_.Now() + pause);
    return;
  }
  if (!frozen_) core_.AwaitsLeaseEnd() ? TickAsElected() : core_.Tick(world_.Now());
  Schedule();
}

runtime::Task<Status> RaftReplica::TransferLeadership(NodeId to, Instant deadline) {
  COT_CO_TRY(core_.TransferLeadership(to, world_.Now()));
  Schedule();
  while (core_.leader() != to) {
    const bool notified = co_await leadership_changed_.WaitUntil(deadline);
    if (!notified && core_.leader() != to) co_return FailUnknown(ErrorCode::kTimedOut, "transfer");
    if (core_.leader() == options_.raft.self && !leading()) continue;
  }
  co_return Ok();
}

bool RaftReplica::ConfigurationSettled() const {
  const raft::Configuration& newest = core_.configuration();
  return !raft::IsJoint(newest) && core_.ConfigurationAt(core_.commit_index()) == newest;
}

runtime::Task<Status> RaftReplica::ChangeMembership(raft::Configuration next, Instant deadline) {
  if (frozen_ || !leading()) co_return Fail(ErrorCode::kNotLeader);
  const Term term = core_.term();
  auto index =
      core_.ProposeConfiguration(std::move(next.voters), std::move(next.learners), next.leases);
  if (!index) co_return std::unexpected(std::move(index.error()));
  Schedule();
  // The joint phase ends by itself: the leader appends the second configuration.
  while (core_.commit_index() < *index || !ConfigurationSettled()) {
    if (core_.term() != term) co_return FailUnknown(ErrorCode::kLeaderChanged, "membership");
    if (world_.Now() >= deadline) co_return FailUnknown(ErrorCode::kTimedOut, "membership");
    const Instant look_again = std::min(deadline, world_.Now() + 10ms);
    co_await applied_changed_.WaitUntil(look_again);
  }
  if (core_.term() != term) co_return FailUnknown(ErrorCode::kLeaderChanged, "membership");
  co_return Ok();
}

}  // namespace coterie::node
