#include "node/shards/lease_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/knob.h"
#include "coterie/command.pb.h"
#include "coterie/peer.pb.h"
#include "model/kv/command_codec.h"
#include "node/host/mutants.h"
#include "resilience/backoff.h"
#include "runtime/at_once.h"

namespace coterie::node {

namespace {
constexpr Knob kRevocationsAtOnce("lease_revocations_at_once", 256);
constexpr std::size_t kUrgentExpiredLeases = 10'000;
constexpr Duration kRevocationRetry = 3s;
// How late a grant, a renewal or an expiry may be noticed; leases are granted in whole seconds.
constexpr Duration kGranularity = 250ms;
constexpr Duration kCountsPatience = 1s;
constexpr std::size_t kCountsPerPage = 1024;
}  // namespace

LeaseService::LeaseService(runtime::World& world, ShardId shard, kv::Store& store,
                           RaftReplica& replica, PeerEndpoint& transport)
    : world_(world), shard_(shard), replica_(replica), transport_(transport), keeper_(store) {}

void LeaseService::Start() {
  for (const Method method : {Method::kLeaseRenew, Method::kLeaseRemaining}) {
    transport_.OnShardCall(shard_, method,
                           [this, method](NodeId, std::string body, Instant deadline) {
                             return Answer(method, std::move(body), deadline);
                           });
  }
  transport_.OnShardCall(shard_, Method::kLeaseCounts,
                         [this](NodeId, std::string body, Instant deadline) {
                           return AnswerCounts(std::move(body), deadline);
                         });
  scope_.Spawn(LeadershipLoop());
  scope_.Spawn(runtime::RunJob(&world_,
                               {.kind = runtime::JobKind::kExpiry,
                                .subject = fmt::format("leases of shard {}", shard_.value),
                                .urgent_backlog = kUrgentExpiredLeases},
                               [this] { return ExpiryStep(); }));
}

void LeaseService::FollowLeadership() {
  const ReplicaStatus status = replica_.status();
  const Term now_leading = status.leading ? status.term : Term();
  if (now_leading == leading_term_) return;
  leading_term_ = now_leading;
  keeper_.OnLeadership(status.leading, world_.Now());
  if (COT_NODE_MUTANT(kLeasesAnewAtElection)) keeper_.CountAnew(world_.Now());
}

/// Before anything is granted in the new term, which the change of leaders must not prolong.
runtime::Task<void> LeaseService::LeadershipLoop() {
  for (;;) {
    FollowLeadership();
    co_await replica_.leadership_changed().Wait();
  }
}

runtime::Task<Result<runtime::JobStep>> LeaseService::ExpiryStep() {
  using runtime::JobStep;
  FollowLeadership();
  keeper_.Refresh(world_.Now());
  runtime::JobProgress progress;
  if (leading_term_ != Term()) {
    progress.done = co_await ExpireOnce();
  } else {
    co_await LearnCounts();
  }
  FollowLeadership();
  const Instant now = world_.Now();
  keeper_.Refresh(now);
  if (!paused_) progress.backlog = keeper_.CountExpired(now, kUrgentExpiredLeases);
  if (progress.done > 0 && progress.backlog > 0) co_return JobStep::Continue(std::move(progress));
  const bool has_leases = !keeper_.Counts(std::nullopt, 1, now).empty();
  const bool settled = leading_term_ != Term()
                           ? heard_term_ == leading_term_ && !(paused_ && has_leases)
                           : !has_leases || (learned_term_ == replica_.status().term &&
                                             learned_loads_ == keeper_.loads());
  const Instant next = keeper_.NextDeadline();
  if (!settled || next <= now + kGranularity) {
    co_return JobStep::IdleFor(kGranularity, std::move(progress));
  }
  // Grants and renewals are commands, and so is what a new leader begins with.
  co_return JobStep::IdleUntil(
      replica_.applied_changed(), kGranularity, std::move(progress),
      next == Instant::max() ? Duration::max() : next - now - kGranularity);
}

void LeaseService::PauseExpiry(bool paused) {
  if (paused_ && !paused) keeper_.CountAnew(world_.Now());
  paused_ = paused;
}

runtime::Task<std::uint64_t> LeaseService::ExpireOnce() {
  if (heard_term_ != leading_term_) {
    const Instant deadline = world_.Now() + kCountsPatience;
    const Status confirmed = co_await Confirm(deadline);
    if (!confirmed) co_return 0;
  }
  if (paused_) co_return 0;
  const Instant now = world_.Now();
  keeper_.Refresh(now);
  const std::vector<std::int64_t> ids =
      keeper_.TakeExpired(now, kRevocationsAtOnce.value(), kRevocationRetry);
  std::uint64_t revoked = 0;
  const auto revoke = [&, term = leading_term_](std::size_t i) {
    return Revoke(ids[i], term, &revoked);
  };
  if (!ids.empty())
    co_await runtime::ForEachAtOnce(&world_.executor(), ids.size(), ids.size(), &revoke);
  co_return revoked;
}

runtime::Task<Status> LeaseService::Confirm(Instant deadline) {
  // Leading the same term before and after means that the quorum confirmed this node.
  const ReplicaStatus before = replica_.status();
  if (!before.leading) co_return Fail(ErrorCode::kNotLeader);
  COT_CO_TRY(co_await replica_.ReadBarrier(deadline));
  FollowLeadership();
  if (leading_term_ != before.term) co_return Fail(ErrorCode::kNotLeader);
  keeper_.Refresh(world_.Now());
  heard_term_ = leading_term_;
  co_return Ok();
}

runtime::Task<void> LeaseService::LearnCounts() {
  const auto [leader, term] = std::pair(replica_.status().leader, replica_.status().term);
  const std::uint64_t loads = keeper_.loads();
  if (leader == NodeId() || (term == learned_term_ && loads == learned_loads_)) co_return;
  std::optional<std::int64_t> after;
  for (;;) {
    peer::LeaseCountsQuestion question;
    if (after) question.set_after(*after);
    const Instant asked = world_.Now();
    const Instant deadline = asked + kCountsPatience;
    auto reply = co_await transport_.Call(leader, Method::kLeaseCounts,
                                          question.SerializeAsString(), deadline, shard_);
    peer::LeaseCountsAnswer answer;
    if (!reply || !answer.ParseFromString(*reply)) co_return;
    const Instant now = world_.Now();
    keeper_.Refresh(now);
    for (const auto& count : answer.counts()) {
      constexpr std::uint64_t kMsMax = 9'000'000'000'000;
      const auto left_ms = static_cast<std::int64_t>(std::min(count.left_ms(), kMsMax));
      keeper_.Adopt({.id = count.id(),
                     .granted_at = LogIndex(count.granted_at()),
                     .left = std::chrono::milliseconds(left_ms),
                     .prolonged = count.prolonged()},
                    asked, now);
      after = count.id();
    }
    if (!answer.more() || answer.counts().empty()) break;
  }
  learned_term_ = term;
  learned_loads_ = loads;
}

runtime::Task<Result<std::string>> LeaseService::AnswerCounts(std::string body, Instant deadline) {
  peer::LeaseCountsQuestion question;
  if (!question.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed);
  COT_CO_TRY(co_await Confirm(deadline));
  std::optional<std::int64_t> after;
  if (question.has_after()) after = question.after();
  const auto counts = keeper_.Counts(after, kCountsPerPage, world_.Now());
  peer::LeaseCountsAnswer answer;
  for (const auto& count : counts) {
    auto& row = *answer.add_counts();
    row.set_id(count.id);
    row.set_granted_at(count.granted_at.value);
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(count.left);
    row.set_left_ms(static_cast<std::uint64_t>(left.count()));
    row.set_prolonged(count.prolonged);
  }
  answer.set_more(counts.size() == kCountsPerPage);
  co_return answer.SerializeAsString();
}

runtime::Task<void> LeaseService::Revoke(std::int64_t id, Term term, std::uint64_t* revoked) {
  kv::Command command;
  command.mutable_lease_revoke()->set_id(id);
  const Instant deadline = world_.Now() + kRevocationRetry;
  std::string bytes = command.SerializeAsString();
  // Another leader may have renewed it since: what this one knew must not reach that one.
  auto revoke = COT_NODE_MUTANT(kRevokeAsDeposedLeader)
                    ? replica_.Propose(std::move(bytes), deadline)
                    : replica_.ProposeInTerm(std::move(bytes), term, deadline);
  auto answer = co_await std::move(revoke);
  if (answer) ++*revoked;
  if (!answer) world_.log().Debug("lease", "revoking {}: {}", id, Describe(answer.error()));
}

runtime::Task<Result<std::int64_t>> LeaseService::Here(Method method, std::int64_t id,
                                                       Instant deadline) {
  if (method == Method::kLeaseRenew) {
    auto renewed = co_await RenewHere(id, deadline);
    co_return renewed;
  }
  COT_CO_TRY(co_await Confirm(deadline));
  co_return keeper_.RemainingSeconds(id, world_.Now()).value_or(-1);
}

runtime::Task<Result<std::int64_t>> LeaseService::RenewHere(std::int64_t id, Instant deadline) {
  FollowLeadership();
  if (leading_term_ == Term()) co_return Fail(ErrorCode::kNotLeader);
  // Before the count is believed: it must know of every grant and renewal of earlier terms.
  if (!COT_NODE_MUTANT(kRenewAsDeposedLeader)) COT_CO_TRY(co_await Confirm(deadline));
  const auto seconds = keeper_.Renew(id, world_.Now());
  if (!seconds) co_return 0;  // none, or its revocation is on its way
  if (COT_NODE_MUTANT(kRenewAsDeposedLeader) || COT_NODE_MUTANT(kRenewUnheard)) co_return *seconds;
  // It may be over by the time its renewal is applied, but only at a client's own wish.
  auto heard = co_await replica_.ProposeInTerm(kv::EncodeLeaseRenewal(id), leading_term_, deadline);
  if (!heard) co_return std::unexpected(std::move(heard.error()));
  keeper_.Refresh(world_.Now());
  co_return keeper_.RemainingSeconds(id, world_.Now()) ? *seconds : 0;
}

runtime::Task<Result<std::string>> LeaseService::Answer(Method method, std::string body,
                                                        Instant deadline) {
  peer::LeaseQuestion question;
  if (!question.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed);
  if (!replica_.status().leading) co_return Fail(ErrorCode::kNotLeader);
  auto seconds = co_await Here(method, question.id(), deadline);
  if (!seconds) co_return std::unexpected(std::move(seconds.error()));
  peer::LeaseAnswer answer;
  answer.set_seconds(*seconds);
  co_return answer.SerializeAsString();
}

runtime::Task<Result<std::int64_t>> LeaseService::AskLeader(Method method, std::int64_t id,
                                                            Instant deadline) {
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    const ReplicaStatus status = replica_.status();
    Result<std::int64_t> answer;
    if (status.leading) {
      answer = co_await Here(method, id, deadline);
    } else {
      peer::LeaseQuestion question;
      question.set_id(id);
      const Instant try_until = std::min(deadline, world_.Now() + 1s);
      auto reply = co_await replica_.CallLeader(method, question.SerializeAsString(), try_until);
      if (reply) {
        peer::LeaseAnswer parsed;
        if (!parsed.ParseFromString(*reply)) co_return Fail(ErrorCode::kMalformed, "lease answer");
        co_return parsed.seconds();
      }
      answer = std::unexpected(std::move(reply.error()));
    }
    // Renewing twice is renewing once, so every failure may be tried again.
    const Instant pause = world_.Now() + backoff.Next();
    if (answer || pause >= deadline) co_return answer;
    co_await replica_.leadership_changed().WaitUntil(pause);
  }
}

std::vector<std::int64_t> LeaseService::ByEnd() {
  keeper_.Refresh(world_.Now());
  return keeper_.ByEnd();
}

runtime::Task<Result<std::int64_t>> LeaseService::Renew(std::int64_t id, Instant deadline) {
  return AskLeader(Method::kLeaseRenew, id, deadline);
}

runtime::Task<Result<std::int64_t>> LeaseService::Remaining(std::int64_t id, Instant deadline) {
  return AskLeader(Method::kLeaseRemaining, id, deadline);
}

}  // namespace coterie::node
