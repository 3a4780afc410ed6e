#include "node/feed/control_client.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "node/feed/mutants.h"
#include "placement/map_tree.h"
#include "resilience/backoff.h"

namespace coterie::node {
namespace {

using runtime::Task;

constexpr Duration kElection = 3s;  // longer than one takes
constexpr Duration kAttemptTimeout = 1s;
constexpr std::uint64_t kAgeMaxUs = 86'400'000'000;

/// Whether a proposal did not get to a leader, so that another attempt is safe and may succeed.
bool MissedLeader(const Error& error) {
  return error.code == ErrorCode::kNoLeader && error.outcome == Outcome::kNotApplied;
}

}  // namespace

struct ControlClient::Round {
  explicit Round(runtime::Executor& executor) : ended(executor) {}
  Duration age_max = Duration::max();
  std::optional<Result<Newest>> result;
  runtime::Notification ended;
};

NodeId ControlClient::VoterFor(std::size_t attempt) const {
  std::vector<NodeId> voters = placement::VotersOf(*follower_.map());
  std::erase_if(voters, [this](NodeId voter) {
    return voter == host_.self || !host_.transport.connected(voter);
  });
  if (voters.empty()) return {};
  const auto leader = std::ranges::find(voters, follower_.leader().node);
  const std::size_t first =
      leader == voters.end() ? host_.self.value : static_cast<std::size_t>(leader - voters.begin());
  return voters[(first + attempt) % voters.size()];
}

// A change of the cluster is worth waiting for an election, as long as it did not happen.
Task<Result<ControlClient::Applied>> ControlClient::Propose(std::string command, Instant deadline) {
  runtime::World& world = host_.world;
  resilience::Backoff backoff(follower_.active() ? resilience::kPeerRetry
                                                 : resilience::kRoutingRetry);
  Instant give_up = deadline;
  for (std::size_t attempt = 0;; ++attempt) {
    auto proposal = follower_.active() ? Forward(VoterFor(attempt), command, deadline)
                                       : ProposeHere(command, deadline);
    Result<Applied> applied = co_await std::move(proposal);
    if (applied) follower_.Expect(applied->version);
    if (attempt == 0) give_up = std::min(deadline, world.Now() + kElection);
    if (applied || !MissedLeader(applied.error()) || world.Now() >= give_up) co_return applied;
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
}

Task<Result<ControlClient::Applied>> ControlClient::ProposeHere(std::string command,
                                                                Instant deadline) {
  if (follower_.active()) co_return Fail(ErrorCode::kNotReplica, "the control group");
  COT_CO_ASSIGN(const auto answer,
                co_await groups_.control().replica().Propose(std::move(command), deadline));
  auto& result = static_cast<ControlState::Answer&>(*answer);
  if (!result.status) co_return std::unexpected(std::move(result.status.error()));
  co_return Applied{.node = result.node, .version = result.version};
}

Task<Result<ControlClient::Applied>> ControlClient::Forward(NodeId voter, std::string command,
                                                            Instant deadline) {
  if (voter == NodeId()) co_return Fail(ErrorCode::kNoLeader, "no voter can be reached");
  map_feed::Request request;
  request.set_proposal(std::move(command));
  Result<std::string> response =
      co_await host_.transport.Call(voter, Method::kMapFeed, request.SerializeAsString(), deadline);
  if (!response) {
    Error& error = response.error();
    if (error.code == ErrorCode::kConnectFailed || error.code == ErrorCode::kNotReplica ||
        error.code == ErrorCode::kConnectionClosed) {
      error.code =
          error.outcome == Outcome::kUnknown ? ErrorCode::kLeaderChanged : ErrorCode::kNoLeader;
    }
    co_return std::unexpected(std::move(error));
  }
  map_feed::ProposalReply reply;
  if (!reply.ParseFromString(*response)) {
    co_return FailUnknown(ErrorCode::kMalformed, "the voter's response");
  }
  co_return Applied{.node = NodeId(reply.node()), .version = reply.version()};
}

Task<Result<ControlClient::Newest>> ControlClient::Barrier(Duration age_max, Instant deadline) {
  if (COT_MAP_FEED_MUTANT(kReuseBarrier)) age_max = std::max<Duration>(age_max, kAttemptTimeout);
  if (newest_ && host_.world.Now() - newest_->at < age_max) co_return *newest_;
  if (!follower_.active()) co_return co_await BarrierHere(deadline);
  if (gathering_ == nullptr) gathering_ = std::make_shared<Round>(host_.world.executor());
  const std::shared_ptr<Round> round = gathering_;
  round->age_max = std::min(round->age_max, age_max);
  if (rounds_.empty()) rounds_.Spawn(RunRounds());
  while (!round->result) {
    const bool notified = co_await round->ended.WaitUntil(deadline);
    if (!notified && !round->result) co_return Fail(ErrorCode::kTimedOut, "read barrier");
  }
  co_return *round->result;
}

Task<Result<ControlClient::Newest>> ControlClient::BarrierHere(Instant deadline) {
  const Instant began = host_.world.Now();
  COT_CO_TRY(co_await groups_.control().replica().ReadBarrier(deadline));
  newest_ = Newest{.version = groups_.control_state().applied_version(), .at = began};
  co_return *newest_;
}

// A round begins after all of its callers have arrived, so its result covers every change that was
// acknowledged before any of them.
Task<void> ControlClient::RunRounds() {
  while (const std::shared_ptr<Round> round = std::exchange(gathering_, nullptr)) {
    Result<Newest> result = co_await RunRound(round->age_max);
    if (result) {
      follower_.Expect(result->version);
      if (!newest_ || result->at > newest_->at) newest_ = *result;
    }
    round->result = std::move(result);
    round->ended.NotifyAll();
  }
}

// The upstream merges the rounds of the nodes below it, so a voter serves only its own children.
Task<Result<ControlClient::Newest>> ControlClient::RunRound(Duration age_max) {
  runtime::World& world = host_.world;
  const Instant give_up = world.Now() + kElection;
  if (const NodeId upstream = follower_.upstream(); upstream != NodeId()) {
    auto newest = co_await AskForNewest(upstream, age_max, world.Now() + kAttemptTimeout);
    if (newest) co_return newest;
  }
  resilience::Backoff backoff(resilience::kPeerRetry);
  for (std::size_t attempt = 0; world.Now() < give_up; ++attempt) {
    if (!follower_.active()) co_return co_await BarrierHere(give_up);
    if (const NodeId voter = VoterFor(attempt); voter != NodeId()) {
      auto newest = co_await AskForNewest(voter, age_max, world.Now() + kAttemptTimeout);
      if (newest) co_return newest;
    }
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
  co_return Fail(ErrorCode::kNoLeader, "no voter confirmed the map");
}

Task<Result<ControlClient::Newest>> ControlClient::AskForNewest(NodeId node, Duration age_max,
                                                                Instant deadline) {
  map_feed::Request request;
  request.mutable_barrier()->set_age_max_us(static_cast<std::uint64_t>(age_max / 1us));
  const Instant sent = host_.world.Now();
  COT_CO_ASSIGN(
      const std::string response,
      co_await host_.transport.Call(node, Method::kMapFeed, request.SerializeAsString(), deadline));
  map_feed::BarrierReply reply;
  if (!reply.ParseFromString(response) || reply.age_us() > kAgeMaxUs) {
    co_return Fail(ErrorCode::kMalformed, "a barrier's response");
  }
  co_return Newest{.version = reply.version(),
                   .at = sent - std::chrono::microseconds(reply.age_us())};
}

}  // namespace coterie::node
