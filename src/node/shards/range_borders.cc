#include "node/shards/range_borders.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "coterie/control.pb.h"
#include "node/control/apply_ranges.h"
#include "node/host/move_rate.h"
#include "node/route/shard_client.h"
#include "node/shards/raft_groups.h"
#include "node/shards/range_group.h"
#include "placement/confinement.h"
#include "resilience/backoff.h"
#include "runtime/jobs.h"

namespace coterie::node {

using placement::Shard;

namespace {
constexpr Duration kLook = 10ms;
constexpr Duration kFileLook = 1ms;  // for a file that is written off the reactor
constexpr Duration kPatience = 2s;

/// Runs on the first reactor. An earlier leader of `right` may have ended the split already.
runtime::Task<Status> ProposeEndOfSplit(Control* control, ShardId right, Instant deadline) {
  control::Command command;
  command.set_end_border_work(right.value | kEndsOnlySplit);
  co_return co_await control->ProposeCommand(command.SerializeAsString(), deadline);
}
}  // namespace

Border::Work RangeBorders::WorkAt(ShardId right) const {
  const auto found = state_.borders().find(right);
  return found == state_.borders().end() ? Border::Work::kNone : found->second.work;
}

std::optional<RangeBorders::Place> RangeBorders::PlaceOf(ShardId right) const {
  const placement::ClusterMapPtr map = state_.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(right);
  if (keyspace == nullptr) return std::nullopt;
  const auto here = keyspace->shards.Locate(right);
  if (here == keyspace->shards.begin()) return std::nullopt;
  return Place{map->version, std::prev(here)->id, right, here->begin};
}

void RangeBorders::Start() {
  scope_.Spawn(Loop());
  record_purge_.emplace(RecordPurge::Host{.world = &host_.world,
                                          .reactor = locator_.index(),
                                          .map = [this] { return state_.map(); },
                                          .find = find_,
                                          .call = std::bind_front(&RangeBorders::AskShard, this)});
  scope_.Spawn(record_purge_->Run());
  if (control_ == nullptr) return;
  host_.transport.OnShardCall(kControlShard, Method::kRange,
                              [this](NodeId, std::string body, Instant deadline) {
                                return OnAsk(std::move(body), deadline);
                              });
}

runtime::Task<void> RangeBorders::Loop() {
  for (Borders seen;;) {
    const Borders before = std::exchange(seen, state_.borders());
    Borders::ForEachChange(before, seen, [this](ShardId right, const Border*, const Border* now) {
      if (now == nullptr || now->work == Border::Work::kNone) return;
      if (carried_.insert(right).second) scope_.Spawn(Carry(right));
    });
    co_await state_.changed().Wait();
  }
}

runtime::Task<void> RangeBorders::Carry(ShardId right) {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    const Border::Work work = WorkAt(right);
    const auto place = PlaceOf(right);
    if (work == Border::Work::kNone || !place) break;
    const auto has_copy = [this](ShardId shard) {
      return placement::HasCopy(*state_.map()->FindShard(shard), host_.self);
    };
    if (!has_copy(place->left) && !has_copy(right)) {
      co_await state_.changed().Wait();
      continue;
    }
    auto step = work == Border::Work::kSplit ? Split(*place) : Merge(*place);
    const Status done = co_await std::move(step);
    if (done) backoff.Reset();
    co_await runtime::Sleep(host_.world.executor(), done ? kLook : backoff.Next());
  }
  carried_.erase(right);
}

// One step on the way; what is done already is seen in the shards' states.
runtime::Task<Status> RangeBorders::Split(Place place) {
  RangeGroup* left = find_(place.left);
  const bool leads = left != nullptr && left->leading();
  if (RangeGroup* const right = find_(place.right)) {
    const ReplicaStatus status = right->group().replica().status();
    // It is best led where its clients have just been.
    if (status.leader == NodeId() && leads) (void)right->group().replica().LeaderToAsk();
    if (!status.leading) co_return Ok();
    const Instant deadline = host_.world.Now() + kPatience;
    if (control_ != nullptr) co_return co_await ProposeEndOfSplit(proposer_, place.right, deadline);
    const auto end_there = [shard = place.right, deadline](const Reactor& first) {
      return ProposeEndOfSplit(first.groups->borders().proposer_, shard, deadline);
    };
    co_return co_await locator_.Ask<void>(0, deadline, end_there);
  }
  if (left == nullptr) co_return Ok();
  if (!left->store().Has(place.begin)) {
    state_.changed().NotifyAll();  // the right side is to be opened
    co_return Ok();
  }
  txn::Request request;
  txn::Split& split = *request.mutable_split();
  split.set_at(place.begin);
  split.set_shard(place.right.value);
  split.set_map(place.map);
  COT_CO_ASSIGN(const bool copied, co_await CopyRightSide(place, split));
  left = find_(place.left);
  if (!copied || left == nullptr || !left->leading()) co_return Ok();
  request.set_passed(true);
  const Instant deadline = host_.world.Now() + kPatience;
  COT_CO_TRY(co_await left->Ask(std::move(request), deadline));
  host_.world.log().Info("ranges", "shard {} has split off shard {}", place.left.value,
                         place.right.value);
  co_return Ok();
}

runtime::Task<Result<bool>> RangeBorders::CopyRightSide(Place place, txn::Split split) {
  std::optional<runtime::Job> job;  // a follower asks again and again when all is copied
  for (;;) {
    RangeGroup* const left = find_(place.left);
    if (left == nullptr || !left->store().Has(place.begin)) co_return false;
    const std::uint64_t before = left->store().split_bytes();
    COT_CO_ASSIGN(const bool copied, left->PrepareSplit(split));
    if (copied) co_return true;
    if (left->store().waiting()) {
      co_await runtime::Sleep(host_.world.executor(), kFileLook);
      continue;
    }
    // A replica that is not done when the split is applied copies the rest without pause.
    if (!job) {
      job.emplace(host_.world, runtime::JobSpec{.kind = runtime::JobKind::kMove,
                                                .subject = fmt::format("split of range shard {}",
                                                                       place.left.value),
                                                .urgent_backlog = 1});
    }
    const std::uint64_t after = left->store().split_bytes();
    const std::uint64_t half = left->store().bytes() / 2;
    runtime::JobProgress progress{
        .done = std::max<std::uint64_t>(after - std::min(after, before), 1),
        .backlog = 1 + half - std::min(half, after)};
    // Only the leader waits for the rate, so that the followers are done before it.
    const Instant now = host_.world.Now();
    const Instant allowed = host_.move_rate->Charge(progress.done, now);
    if (allowed > now && left->leading())
      co_await runtime::SleepUntil(host_.world.executor(), allowed);
    co_await job->Pace(std::move(progress));
  }
}

runtime::Task<Status> RangeBorders::Merge(Place place) {
  RangeGroup* const left = find_(place.left);
  if (left == nullptr || !left->leading()) co_return Ok();
  const Instant deadline = host_.world.Now() + kPatience;
  COT_CO_TRY(co_await left->group().replica().ReadBarrier(deadline));  // it may be done
  if (!left->store().Has(place.begin)) COT_CO_TRY(co_await TakeIn(place));
  host_.world.log().Info("ranges", "shard {} has taken in shard {}", place.left.value,
                         place.right.value);
  auto ended = co_await EndWork(place.right);
  co_return ended;
}

runtime::Task<Status> RangeBorders::TakeIn(Place place) {
  txn::Request freeze;
  freeze.mutable_freeze()->set_map(place.map);
  COT_CO_TRY(co_await AskShard(place.right, std::move(freeze)));
  const std::uint64_t attempt = host_.world.random().Next();
  // Requests for the frozen shard wait, so any backlog is urgent.
  runtime::Job job(host_.world,
                   {.kind = runtime::JobKind::kMove,
                    .subject = fmt::format("merge of range shard {}", place.right.value),
                    .urgent_backlog = 1});
  const RangeGroup* const right = find_(place.right);
  std::uint64_t left_bytes = right == nullptr ? 0 : right->store().bytes();
  std::string after;
  for (std::uint32_t number = 0;; ++number) {
    txn::Request ask;
    ask.mutable_page()->set_after(after);
    COT_CO_ASSIGN(txn::Reply page, co_await AskShard(place.right, std::move(ask)));
    txn::Request request;
    request.set_passed(true);  // a later leader makes its own copy
    txn::Absorb& absorb = *request.mutable_absorb();
    absorb = std::move(*page.mutable_absorbed());
    absorb.set_attempt(attempt);
    absorb.set_page(number);
    const bool last = absorb.has_last();
    if (!last) after = absorb.records().rbegin()->key();
    const std::uint64_t bytes = absorb.ByteSizeLong();
    COT_CO_ASSIGN(const txn::Reply taken, co_await AskShard(place.left, std::move(request)));
    if (taken.result() != txn::Reply::DONE) co_return Fail(ErrorCode::kStaleEpoch, "a merge");
    if (last) co_return Ok();
    left_bytes -= std::min(left_bytes, bytes);
    co_await job.Pace({.done = bytes, .backlog = 1 + left_bytes});
  }
}

runtime::Task<Result<txn::Transaction::Verdict>> RangeBorders::Inquire(ShardId shard,
                                                                       txn::Owner owner) {
  const placement::ClusterMapPtr map = state_.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  if (keyspace == nullptr) co_return Fail(ErrorCode::kStaleEpoch, "the shard is gone");
  txn::Id id;
  id.set_number(host_.world.random().Next() | 1);
  txn::Transaction inquiry(id, txn::Routes(keyspace->shards));
  inquiry.Inquire(std::move(owner));
  const Instant deadline = host_.world.Now() + kPatience;
  while (inquiry.busy()) {
    // An inquiry sends one request after the other.
    std::vector<txn::Transaction::Call> calls = inquiry.TakeCalls();
    if (calls.size() != 1 || calls[0].coordinator != 0 || host_.world.Now() >= deadline) {
      co_return Fail(ErrorCode::kContended, "another transaction is in the way");
    }
    COT_CO_ASSIGN(const txn::Reply reply,
                  co_await AskShard(calls[0].shard, std::move(calls[0].request)));
    if (reply.result() == txn::Reply::MOVED) co_return Fail(ErrorCode::kStaleEpoch, "a split");
    inquiry.Step(calls[0].number, reply);
  }
  co_return inquiry.verdict();
}

runtime::Task<Result<std::uint64_t>> RangeBorders::Push(ShardId shard, txn::Owner owner,
                                                        std::uint64_t after) {
  const placement::ClusterMapPtr map = state_.map();
  const placement::Keyspace* const keyspace = map->KeyspaceOf(shard);
  if (keyspace == nullptr) co_return Fail(ErrorCode::kStaleEpoch, "the shard is gone");
  const ShardId home = keyspace->ShardOf(owner.anchor()).id;
  txn::Request request;
  request.set_clock(after);
  *request.mutable_push()->mutable_owner() = std::move(owner);
  request.mutable_push()->set_after(after);
  COT_CO_ASSIGN(const txn::Reply reply, co_await AskShard(home, std::move(request)));
  if (reply.result() != txn::Reply::DONE) co_return Fail(ErrorCode::kStaleEpoch, "a split");
  co_return reply.state() == txn::PENDING ? reply.at() : 0;
}

runtime::Task<Status> RangeBorders::EndWork(ShardId right) {
  control::Command command;
  command.set_end_border_work(right.value);
  const Instant deadline = host_.world.Now() + kPatience;
  auto ended = co_await Propose(command.SerializeAsString(), deadline);
  co_return ended;
}

runtime::Task<Result<txn::Reply>> RangeBorders::AskShard(ShardId shard, txn::Request request) {
  const Instant deadline = host_.world.Now() + kPatience;
  if (shards_ == nullptr) co_return Fail(ErrorCode::kNoLeader, "the node is starting");
  co_return co_await shards_->Call(shard, std::move(request), {.deadline = deadline});
}

runtime::Task<Status> RangeBorders::Propose(std::string command, Instant deadline) {
  if (control_ == nullptr) {
    co_return co_await locator_.Ask<void>(0, deadline, [command, deadline](const Reactor& first) {
      return first.groups->borders().Propose(command, deadline);
    });
  }
  co_return co_await proposer_->ProposeCommand(std::move(command), deadline);
}

runtime::Task<Result<std::string>> RangeBorders::OnAsk(std::string body, Instant deadline) {
  txn::Request request;
  if (!request.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "range request");
  COT_CO_ASSIGN(const txn::Reply reply, co_await Ask(std::move(request), deadline));
  co_return reply.SerializeAsString();
}

runtime::Task<Result<txn::Reply>> RangeBorders::Tell(std::string name) {
  txn::Reply reply = TellHere(name);
  for (std::size_t i = 1; i < locator_.count(); ++i) {
    COT_CO_ASSIGN(const txn::Reply more,
                  co_await locator_.Ask<txn::Reply>(
                      i, host_.world.Now() + kPatience, [name](const Reactor& there) {
                        return runtime::Ready<txn::Reply>(there.groups->borders().TellHere(name));
                      }));
    reply.mutable_loads()->MergeFrom(more.loads());
  }
  co_return reply;
}

txn::Reply RangeBorders::TellHere(const std::string& name) const {
  txn::Reply reply;
  const RangeLimits limits = state_.RangeLimitsOf(name);
  reply.mutable_limits()->set_split_bytes(limits.split_bytes);
  reply.mutable_limits()->set_split_requests(limits.split_requests);
  reply.mutable_limits()->set_merge(limits.merge);
  for (const auto& [other, keyspace] : state_.map()->keyspaces) {
    if (keyspace.promise.partition != keyspace::Partition::kRange) continue;
    if (!name.empty() && other != name) continue;
    for (const Shard& shard : keyspace.shards) {
      const RangeGroup* const here = find_(shard.id);
      if (here == nullptr || !here->leading()) continue;
      *reply.add_loads() = here->load();
    }
  }
  return reply;
}

runtime::Task<Result<txn::Reply>> RangeBorders::Ask(txn::Request request, Instant deadline) {
  if (request.has_tell()) co_return co_await Tell(request.tell().keyspace());
  control::Command command;
  if (!request.has_change() || !command.ParseFromString(request.change().command())) {
    co_return Fail(ErrorCode::kMalformed, "a request about range shards");
  }
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    const Status done = co_await Propose(request.change().command(), deadline);
    if (done) break;
    // Another change of the same shards is under way: that does not take long.
    const Instant next = host_.world.Now() + backoff.Next();
    if (done.error().code != ErrorCode::kStaleEpoch || next >= deadline) {
      co_return std::unexpected(done.error());
    }
    co_await runtime::SleepUntil(host_.world.executor(), next);
  }
  if (command.has_change_border()) {
    COT_CO_TRY(co_await AwaitWork(command.change_border().keyspace(), command.change_border().at(),
                                  deadline));
  }
  co_return txn::Reply();
}

runtime::Task<Status> RangeBorders::AwaitWork(std::string name, std::string at, Instant deadline) {
  for (;;) {
    const placement::ClusterMapPtr map = state_.map();
    const placement::Keyspace* const keyspace = map->Find(name);
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
    const Shard& here = keyspace->ShardOf(at);
    if (here.begin != at || WorkAt(here.id) == Border::Work::kNone) co_return Ok();
    const bool notified = co_await state_.changed().WaitUntil(deadline);
    if (!notified) co_return FailUnknown(ErrorCode::kTimedOut, "it is taken, and goes on");
  }
}

}  // namespace coterie::node
