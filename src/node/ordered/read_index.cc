// Linearizable reads: the barrier's rounds [Raft-thesis §6.4]. While a round is in flight, the
// next one gathers its callers, and at a leader the ReadScheduler starts it. A round starts only
// after its callers have called, so its index covers every write acknowledged before them.

#include <algorithm>
#include <optional>
#include <utility>

#include "base/assert.h"
#include "coterie/peer.pb.h"
#include "node/host/mutants.h"
#include "node/ordered/raft_replica.h"
#include "resilience/backoff.h"
#include "runtime/scope.h"
#include "runtime/span.h"
#include "runtime/sync.h"

namespace coterie::node {

using runtime::Waits;

namespace {

runtime::Task<void> SetToResultOf(runtime::Task<Result<std::string>> call,
                                  runtime::Slot<Result<std::string>>* slot) {
  slot->Set(co_await std::move(call));
}

}  // namespace

struct RaftReplica::ReadRound {
  explicit ReadRound(runtime::Executor& executor) : done(executor), asked(executor) {}
  void End() {
    finished = true;
    done.NotifyAll();
    asked.NotifyAll();
  }
  runtime::Notification done;
  runtime::Notification asked;  // the index is known, or it has ended
  std::optional<LogIndex> index;
  bool finished = false;
  Status result = Ok();
  Instant confirmed = Instant::max();  // the index is known; it must be applied
};

bool RaftReplica::TryReadBarrier() {
  NoteActivity();
  // A leader that votes alone, or holds a lease, knows that all acknowledged writes are here.
  const LogIndex committed = core_.commit_index();
  const bool current = leading() && !IsAppointed() && !frozen_ && !damaged_ &&
                       machine_.applied() >= committed &&
                       ((IsAlone() && core_.TermAt(committed) == core_.term()) || HoldsReadLease());
  if (current) ++work_;
  return current;
}

runtime::Task<Status> RaftReplica::ReadBarrierWithin(std::uint64_t entries, Instant deadline) {
  if (TryReadBarrier()) {
    co_await runtime::Yield(world_.executor());  // who reads page after page lets others in
    co_return Ok();
  }
  ++work_;
  if (leading()) options_.read_scheduler->NoteReader();
  if (!gathering_) {
    gathering_ = std::make_shared<ReadRound>(world_.executor());
    if (!round_running_) {
      round_running_ = true;
      scope_.Spawn(RunReadRound(gathering_));
    }
  }
  const std::shared_ptr<ReadRound> round = gathering_;
  Waits* const waits = co_await runtime::CurrentWaits();
  runtime::Span span(world_.executor(), waits, "raft read");
  span.SetNumber("coterie.shard", options_.shard.value);
  const auto elsewhere = core_.leader() == NodeId() ? Waits::For::kLeader : Waits::For::kNode;
  runtime::NoteWait(waits, leading() ? Waits::For::kQuorum : elsewhere, world_.Now());
  const auto near = [&] {
    return entries > 0 && round->index && machine_.applied() + entries >= *round->index;
  };
  runtime::Notification& told = entries > 0 ? round->asked : round->done;
  while (!round->finished && !near()) {
    const bool notified = co_await told.WaitUntil(deadline);
    if (!notified && !round->finished) co_return Fail(ErrorCode::kTimedOut, "read barrier");
  }
  if (round->confirmed < world_.Now())
    runtime::NoteWait(waits, Waits::For::kApply, round->confirmed);
  runtime::NoteWait(waits, Waits::For::kNothing, world_.Now());
  co_return near() ? Ok() : round->result;
}

runtime::Task<void> RaftReplica::RunReadRound(std::shared_ptr<ReadRound> round) {
  // If the replica stops, those who wait are told at once: others may have what they want to read.
  struct Ending {
    ~Ending() {
      replica.round_running_ = false;
      for (auto* const open : {&asked, &replica.gathering_}) {
        const std::shared_ptr<ReadRound> left = std::exchange(*open, nullptr);
        if (left == nullptr) continue;
        left->result = Fail(ErrorCode::kNoLeader, "the replica has stopped");
        left->End();
      }
    }
    RaftReplica& replica;
    std::shared_ptr<ReadRound>& asked;
  } const ending{*this, round};
  for (;;) {
    bool scheduled = NeedsReadRound();
    if (scheduled) {
      co_await options_.read_scheduler->AwaitStart();
    } else {
      co_await runtime::Yield(world_.executor());  // let this turn's callers in
    }
    COT_ASSERT(round == gathering_);
    gathering_.reset();
    const Instant patience = world_.Now() + options_.leader_patience;
    for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
      auto asked =
          std::exchange(scheduled, false) ? AskScheduled(patience) : AskReadIndex(patience);
      auto index = co_await std::move(asked);
      if (index) {
        round->confirmed = world_.Now();
        round->index = *index;
        round->asked.NotifyAll();
        // Cut off now, this replica may never get there: the next round must not wait for it.
        bool there = COT_NODE_MUTANT(kReadBeforeApplied);
        if (!there) there = co_await WaitApplied(*index, patience);
        if (!there) round->result = Fail(ErrorCode::kNoLeader, "the log does not get here");
        break;
      }
      const Instant give_up = RefusedFrom(patience);
      if (world_.Now() >= give_up) {
        round->result = Fail(ErrorCode::kNoLeader, "no leader confirmed the read");
        break;
      }
      const Instant pause = std::min(give_up, world_.Now() + backoff.Next());
      co_await leadership_changed_.WaitUntil(pause);
    }
    round->End();
    round = gathering_;
    if (!round) co_return;
  }
}

bool RaftReplica::NeedsReadRound() {
  return leading() && !IsAppointed() && !IsAlone() && !HoldsReadLease();
}

// Only groups with a near quorum wait for each other and agree on a follower. The others would gain
// nothing, and could be led to a distant one.
runtime::Task<Result<LogIndex>> RaftReplica::AskScheduled(Instant deadline) {
  ReadScheduler& scheduler = *options_.read_scheduler;
  const Instant began = world_.Now();
  std::optional<ReadScheduler::InFlight> in_flight;
  if (quorum_is_near_ && !frozen_) {
    in_flight.emplace(scheduler);
    core_.PreferForReads(scheduler.follower(), began);
  }
  auto index = co_await AskReadIndex(deadline);
  quorum_is_near_ = index && world_.Now() - began < ReadScheduler::DelayMax();
  if (const NodeId follower = core_.read_follower(); quorum_is_near_ && follower != NodeId())
    scheduler.set_follower(follower);
  co_return index;
}

runtime::Task<Result<LogIndex>> RaftReplica::AskReadIndex(Instant deadline) {
  if (frozen_) co_return Fail(ErrorCode::kNotLeader);
  if (COT_NODE_MUTANT(kReadIndexOfFollower)) co_return core_.commit_index();
  if (COT_NODE_MUTANT(kReadAsDeposedLeader) && leading()) co_return core_.commit_index();
  if (leading()) {
    auto local = co_await LocalReadIndex(deadline);
    co_return local;
  }
  // The question may be lost, so it is repeated soon. It may also be only slow, so each one stays
  // open: all were sent after the round's callers called, and the first answer serves them.
  runtime::Slot<Result<std::string>> first(world_.executor());
  runtime::Scope questions;
  std::optional<Result<std::string>> answer;
  while (!answer) {
    questions.Spawn(SetToResultOf(CallLeader(Method::kReadIndex, {}, deadline), &first));
    const Instant again = world_.Now() + options_.raft.election_timeout;
    answer = co_await first.WaitUntil(std::min(again, deadline));
    if (!answer && again >= deadline) co_return Fail(ErrorCode::kTimedOut, "read index");
  }
  if (!*answer) co_return std::unexpected(std::move(answer->error()));
  peer::ReadIndexAnswer parsed;
  if (!parsed.ParseFromString(**answer)) co_return Fail(ErrorCode::kMalformed, "read index");
  co_return LogIndex(parsed.index());
}

// An unsynchronized clock may run at any rate. In a range shard, a successor must also be able to
// bound the timestamps of these reads, which no follower has seen.
bool RaftReplica::HoldsReadLease() {
  return core_.MayLease() && read_lease_.Covers(core_, world_.BootNow()) &&
         world_.WallNow().synchronized &&
         (options_.clock == nullptr || options_.clock->last() <= lease_horizon_ ||
          COT_NODE_MUTANT(kLeaseWithoutHorizon));
}

clock::HybridTime RaftReplica::LeaseHorizon() const {
  if (options_.clock == nullptr) return {};
  return options_.clock->last() + clock::MakeHybridTime(raft::kLeaseDuration / 1ms, 0).value;
}

// One of its voters has seen the clock of the round that began the predecessor's lease. The horizon
// is taken before the wait, so that a correct clock has passed it afterwards and does not move.
void RaftReplica::TickAsElected() {
  if (std::exchange(horizon_term_, core_.term()) != core_.term()) lease_horizon_ = LeaseHorizon();
  core_.Tick(world_.Now());
  if (leading() && options_.clock != nullptr && !COT_NODE_MUTANT(kLeadBelowHorizon)) {
    (void)options_.clock->Observe(lease_horizon_, world_.WallNow());
  }
}

runtime::Task<Result<LogIndex>> RaftReplica::LocalReadIndex(Instant deadline) {
  if (HoldsReadLease()) co_return core_.commit_index();
  auto index = co_await ConfirmReadIndex(deadline);
  co_return index;
}

runtime::Task<Result<LogIndex>> RaftReplica::ConfirmReadIndex(Instant deadline) {
  const Term term = core_.term();
  const Instant began = world_.BootNow();
  const clock::HybridTime horizon = LeaseHorizon();
  const raft::ReadId id(next_read_++);
  runtime::Slot<Result<LogIndex>> slot(world_.executor());
  struct Registration {
    std::map<raft::ReadId, runtime::Slot<Result<LogIndex>>*>& reads;
    raft::ReadId id;
    ~Registration() { reads.erase(id); }
  } registration{reads_, id};
  reads_.emplace(id, &slot);
  CheckLease();
  COT_CO_TRY(core_.Read(id, world_.Now()));
  if (!IsAppointed() && !IsAlone()) counted_.read_rounds.Add();
  Schedule();
  auto index = co_await slot.WaitUntil(deadline);
  if (!index) co_return Fail(ErrorCode::kTimedOut, "no quorum confirmed the leader");
  if (*index && core_.term() == term) {
    read_lease_.Renew(term, began);
    lease_horizon_ = horizon;
  }
  co_return std::move(*index);
}

runtime::Task<Result<std::string>> RaftReplica::OnReadIndex(NodeId from, std::string body,
                                                            Instant deadline) {
  if (frozen_ || !leading()) co_return Fail(ErrorCode::kNotLeader);
  peer::ReadIndexQuestion question;
  if (!question.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "read index");
  if (question.recovering()) core_.NoteRecovering(from);  // before it could be counted
  const Term term = core_.term();
  // A read waits for the term's first commit, for which a synchronous primary may need the
  // recovering replica itself. Recovery needs only proof of leadership, and the primary's lease
  // from the control group gives that.
  const bool is_confirmed = question.recovering() && IsAppointed() &&
                            core_.commit_index() < core_.first_index() &&
                            world_.BootNow() < lease_until_;
  Result<LogIndex> index = core_.commit_index();
  if (!is_confirmed) {
    // A read lease may rest on the recovering replica's own confirmation.
    auto asked = question.recovering() ? ConfirmReadIndex(deadline) : LocalReadIndex(deadline);
    index = co_await std::move(asked);
  }
  if (!index) co_return std::unexpected(std::move(index.error()));
  peer::ReadIndexAnswer answer;
  answer.set_index(index->value);
  if (question.recovering()) {
    if (!leading() || core_.term() != term) co_return Fail(ErrorCode::kNotLeader);
    answer.set_term(term.value);
    answer.set_last_index(core_.last_index().value);
  }
  co_return answer.SerializeAsString();
}

runtime::Task<bool> RaftReplica::WaitApplied(LogIndex index, Instant deadline) {
  if (machine_.applied() < index) ApplyNow();
  while (machine_.applied() < index) {
    if (damaged_) co_return false;
    const bool notified = co_await applied_changed_.WaitUntil(deadline);
    if (!notified) co_return machine_.applied() >= index;
  }
  co_return true;
}

}  // namespace coterie::node
