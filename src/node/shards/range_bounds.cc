// How a range shard's leader splits it, gives it up to the one before, and hands over.

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "node/ordered/snapshot_transfer.h"
#include "node/shards/range_group.h"
#include "resilience/backoff.h"

namespace coterie::node {

namespace {
constexpr Duration kTransferWithin = 2s;  // requests wait meanwhile
}  // namespace

Result<bool> RangeGroup::PrepareSplit(const txn::Split& split) {
  if (!store_.CanSplit(split)) return Fail(ErrorCode::kStaleEpoch, "a split");
  auto copied = store_.PrepareSplit(split);
  if (!copied) replica().OnDamage(copied.error());
  return copied;
}

runtime::Task<Result<txn::Reply>> RangeGroup::Govern(txn::Request request, Term term,
                                                     Instant deadline) {
  if (!Leads(term)) co_return Fail(ErrorCode::kNotLeader);
  if ((request.has_lead() || request.has_split()) && caught_up_ != term) {
    COT_CO_TRY(co_await CatchUp(term, deadline));
    if (!Leads(term)) co_return Fail(ErrorCode::kNotLeader);
  }
  if (request.has_halve()) {
    auto middle = co_await Halve(deadline);
    co_return middle;
  }
  if (request.has_measure()) co_return co_await Measure(request.measure().span());
  if (request.has_page()) {
    COT_CO_ASSIGN(auto page, store_.PageBehind(request.page().after()));
    if (!page) co_return Fail(ErrorCode::kStaleEpoch, "the shard still serves");
    txn::Reply reply;
    *reply.mutable_absorbed() = std::move(*page);
    co_return reply;
  }
  if (request.has_freeze() && store_.frozen()) co_return txn::Reply();
  if (gate_.closed()) co_return Fail(ErrorCode::kOverloaded, "its bounds are being changed");
  if (request.has_lead()) {
    const auto done = std::make_shared<runtime::Slot<Status>>(world_.executor());
    scope_.Spawn(TransferWithLocks(gate_.Close(std::move(request), Tick()), term, deadline, done));
    const std::optional<Status> moved = co_await done->WaitUntil(deadline);
    if (!moved) co_return FailUnknown(ErrorCode::kTimedOut, "transfer");
    if (!*moved) co_return std::unexpected(moved->error());
    co_return txn::Reply();
  }
  if (request.has_split()) {
    if (!store_.CanSplit(request.split())) co_return Fail(ErrorCode::kStaleEpoch, "a split");
    // The replicas that will have the right side's first state are its first voters.
    if (!replica().ConfigurationSettled()) co_return Fail(ErrorCode::kOverloaded, "members change");
    request.mutable_split()->clear_voters();
    for (const NodeId voter : replica().core().configuration().voters) {
      request.mutable_split()->add_voters(voter.value);
    }
  }
  Decision closing = gate_.Close(std::move(request), Tick());
  if (closing.command.has_split()) {
    if (const auto handover = gate_.HandOver(closing.command)) {
      scope_.Spawn(Settle(WithHeadroom(handover->SerializeAsString()), term, /*write=*/0,
                          std::make_shared<Proposal>(world_.executor())));
    }
  }
  auto reply = co_await Propose(std::move(closing), term, deadline);
  co_return reply;
}

// A task of the group, not of the request: the gate must open again even if the caller is gone.
runtime::Task<void> RangeGroup::TransferWithLocks(Decision closing, Term term, Instant deadline,
                                                  std::shared_ptr<runtime::Slot<Status>> done) {
  deadline = std::min(deadline, world_.Now() + kTransferWithin);
  const std::optional<txn::Request> handover = gate_.HandOver(closing.command);
  Status moved = Ok();
  if (handover) {
    const auto logged = co_await Propose({.command = *handover}, term, deadline);
    if (!logged) moved = std::unexpected(logged.error());
  }
  const NodeId to(closing.command.lead().node());
  const bool reopens = suspended_ && to == host_.self;
  if (moved && !reopens) moved = co_await replica().TransferLeadership(to, deadline);
  done->Set(std::move(moved));
  while (reopens && suspended_) co_await settled_.Wait();
  // It serves on only when the handover is not the last entry of its term any more.
  txn::Request retraction;
  retraction.mutable_many();
  for (resilience::Backoff backoff(resilience::kRoutingRetry); handover && Leads(term);) {
    const auto logged =
        co_await Propose({.command = retraction}, term, world_.Now() + kTransferWithin);
    if (logged) break;
    co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  gate_.Settle(closing.write);
  settled_.NotifyAll();
}

runtime::Task<Status> RangeGroup::Suspend(Instant deadline) {
  const Term term = replica().status().term;
  if (!Leads(term)) co_return Ok();
  COT_CO_TRY(co_await CatchUp(term, deadline));
  if (!Leads(term) || gate_.closed()) co_return Fail(ErrorCode::kContended, "its leader changes");
  txn::Request request;
  request.mutable_lead()->set_node(host_.self.value);
  suspended_ = true;
  const auto done = std::make_shared<runtime::Slot<Status>>(world_.executor());
  scope_.Spawn(TransferWithLocks(gate_.Close(std::move(request), Tick()), term, deadline, done));
  std::optional<Status> logged = co_await done->WaitUntil(deadline);
  if (!logged) co_return Fail(ErrorCode::kContended, "its locks were not logged in time");
  co_return std::move(*logged);
}

void RangeGroup::Resume() {
  suspended_ = false;
  settled_.NotifyAll();
}

// A leader serves locks only after it has committed an entry of its own. So if this term's first
// entry directly follows the handover, nobody has granted or removed a lock in between.
void RangeGroup::InheritLocks(Term term) {
  const auto& log = replica().core();
  const auto follows = [&](LogIndex index) {
    return log.TermAt(index).value_or(term) < term && log.TermAt(index + 1) == term;
  };
  const std::optional<txn::Request> first = std::exchange(among_.first_locks, std::nullopt);
  if (first && follows(ranges::kSplitIndex)) gate_.Inherit(*first);
  const auto& last = store_.handover();
  if (last && last->command.passed() && follows(last->index)) gate_.Inherit(last->command);
}

std::optional<txn::Request> RangeGroup::TakeLocksFor(ShardId right) {
  if (right != split_off_) return std::nullopt;
  return std::exchange(split_off_locks_, std::nullopt);
}

txn::ShardLoad RangeGroup::load() const {
  txn::ShardLoad load;
  load.set_shard(shard_.value);
  load.set_leader(host_.self.value);
  load.set_bytes(store_.bytes());
  load_.Tell(world_.Now(), load);
  return load;
}

void RangeGroup::CompleteRightSide(const txn::Split& split, storage::Batch& batch) {
  SnapshotMark mark{ranges::kSplitIndex, ranges::kSplitTerm, {}};
  for (const std::uint64_t voter : split.voters()) {
    mark.configuration.voters.push_back(NodeId(voter));
  }
  batch.Put(std::string(SnapshotMarkKey()), EncodeMark(mark));
}

/// In the middle of an application: nobody has asked for the keys where they are now.
void RangeGroup::OnMoved(const txn::Request& command) {
  locks_.ReleaseAll();
  if (command.has_split()) {
    split_off_ = ShardId(command.split().shard());
    split_off_locks_ = store_.TakeHandoverOf(command);
  }
  if (command.has_absorb()) {
    txn::Span taken;
    taken.set_begin(command.absorb().last().begin());
    taken.set_end(command.absorb().last().end());
    gate_.Widen(taken, Tick());
    closed_ = clock::HybridTime();
  }
  if (among_.moved) among_.moved();
}

}  // namespace coterie::node
