#include "node/paxos/recall.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/contains.h"
#include "node/paxos/acceptors.h"
#include "node/paxos/mutants.h"
#include "node/paxos/voters.h"
#include "placement/data_centers.h"
#include "resilience/backoff.h"

namespace coterie::node::registers {

using runtime::Task;

namespace {
constexpr char kWho[] = "registers";
constexpr Duration kPatience = 5s;
constexpr Duration kSayAgain = 10s;
/// Each is a few round trips and syncs, most of them waiting.
constexpr std::size_t kShardsAtOnce = 16;
/// A day: no proposer's ballots are so far ahead of all that the others have promised.
constexpr std::uint64_t kBallotMarginUs = 86'400'000'000;
}  // namespace

void Recall::Begin() {
  lost_.Begin(kWho);
  scope_.Spawn(Run());
}

Task<void> Recall::Run() {
  co_await lost_.NewestMap();
  // The acceptors do not vote meanwhile, so the work does not wait for turns.
  job_.emplace(world_, runtime::JobSpec{.kind = runtime::JobKind::kRepair,
                                        .subject = "registers after a damaged log"});
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    const placement::ClusterMapPtr map = control_.map();
    const bool all = co_await AllShards();
    if (all && map == control_.map()) break;
    if (!all) co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
  job_.reset();
  store_.RegainedAll();
  world_.log().Info("node", "registers: all acceptors have been caught up");
  lost_.Recovered(kWho);
}

Task<bool> Recall::AllShards() {
  std::vector<placement::Shard> here;
  const placement::ClusterMapPtr map = control_.map();
  for (const auto& [name, keyspace] : map->keyspaces) {
    if (!HasRegisters(keyspace)) continue;
    for (const placement::Shard& shard : keyspace.shards) {
      if (!store_.Owns(shard.id)) continue;
      const auto mine = std::ranges::find(shard.replicas, self_, &placement::ShardReplica::node);
      if (mine == shard.replicas.end() || !store_.forgetful(shard.id)) continue;
      // One that joins has voted in no epoch that counts any more.
      if (mine->phase == placement::Phase::kJoining) {
        store_.Regained(shard.id);
      } else {
        here.push_back(shard);
      }
    }
  }
  shards_left_ = here.size();
  job_->Report({.backlog = shards_left_});
  Work work(world_.executor(), std::move(here));
  runtime::Scope workers;  // goes first: they use the work
  for (std::size_t i = 0; i < kShardsAtOnce; ++i) {
    ++work.workers;
    workers.Spawn(Shards(&work));
  }
  while (work.workers > 0) co_await work.done.Wait();
  co_return work.all;
}

/// Takes shard after shard until none is left.
Task<void> Recall::Shards(Work* work) {
  while (!work->left.empty()) {
    placement::Shard shard = std::move(work->left.back());
    work->left.pop_back();
    const bool regained = co_await Shard(std::move(shard));
    work->all = work->all && regained;
    if (regained) job_->Report({.backlog = --shards_left_});
  }
  --work->workers;
  work->done.NotifyAll();
}

/// How many of the other voters must answer, so that one of them is in every majority that this
/// acceptor was in.
std::size_t Recall::Needed(const placement::Shard& shard) const {
  const paxos::Replicas replicas = ReplicasOf(shard);
  const std::size_t others = replicas.voters.size() - 1;
  const std::size_t needed = replicas.voters.size() - replicas.majority() + 1;
  // What it has forgotten may be of the epoch before, which had one voter more or less.
  const bool same_epoch = store_.remembered(shard.id) == shard.epoch;
  return std::min(others, same_epoch ? needed : needed + 1);
}

Task<bool> Recall::Shard(placement::Shard shard) {
  const std::size_t needed = Needed(shard);
  paxos::Ballot floor{.epoch = shard.epoch, .counter = 0, .proposer = proposer_};
  const std::int64_t now_us = std::max<std::int64_t>(0, world_.WallNow().latest_ns / 1000);
  floor.counter = std::max({static_cast<std::uint64_t>(now_us), store_.highest(shard.id).counter,
                            store_.floor(shard.id).counter, promised_}) +
                  kBallotMarginUs;
  const std::vector<NodeId> answered = co_await RaiseFloors(shard, floor);
  if (answered.size() < needed) co_return false;
  // Some majorities were of this data center alone.
  if (const placement::ClusterMapPtr known = control_.map(); HasLocalRegisters(*known, shard.id)) {
    for (const NodeId voter :
         ReplicasOf(WithinDataCenter(*known, shard, DataCenterOf(*known, self_))).voters) {
      if (voter != self_ && !RangeContains(answered, voter)) co_return false;
    }
  }
  for (const NodeId node : answered) {
    RecallAsked asked{.shard = shard.id,
                      .epoch = shard.epoch,
                      .floor = floor,
                      .after = {},
                      .from_start = true,
                      .registers = true};
    const bool learned = co_await Learn(node, std::move(asked));
    if (!learned) co_return false;
  }
  const placement::ClusterMapPtr map = control_.map();
  const placement::Shard* now = map->FindShard(shard.id);
  if (now == nullptr || now->epoch != shard.epoch) co_return false;
  store_.Fence(shard.id, shard.epoch);
  store_.RaiseFloor(shard.id, floor);
  co_await store_.journal().Durable(store_.journal().last());
  store_.Regained(shard.id);
  world_.log().Info("node", "shard {}: its acceptor has been caught up by {} others",
                    shard.id.value, answered.size());
  co_return true;
}

/// Those of the other voters where the floor is in force.
Task<std::vector<NodeId>> Recall::RaiseFloors(placement::Shard shard, paxos::Ballot floor) {
  std::vector<NodeId> raised;
  for (const NodeId voter : ReplicasOf(shard).voters) {
    if (voter == self_) continue;
    RecallAsked asked{.shard = shard.id, .epoch = shard.epoch, .floor = floor, .after = {}};
    const Result<RecallReport> report = co_await Ask(voter, std::move(asked));
    if (!report) {
      SayWhatIsMissing(shard.id, voter, report.error());
      continue;
    }
    if (report->promised < floor) {
      raised.push_back(voter);
    } else {
      promised_ = std::max(promised_, report->promised.counter);
    }
  }
  co_return raised;
}

/// Accepts what `from` has accepted, register by register.
Task<bool> Recall::Learn(NodeId from, RecallAsked asked) {
  for (;;) {
    const Result<RecallReport> report = co_await Ask(from, asked);
    if (!report) SayWhatIsMissing(asked.shard, from, report.error());
    if (!report || report->promised >= asked.floor) co_return false;
    for (const auto& [key, theirs] : report->registers) {
      const Result<paxos::Register*> mine = store_.Find(asked.shard, key);
      if (!mine) {
        store_.OnDamage(mine.error());
        co_return false;
      }
      if ((*mine)->accepted >= theirs.accepted) continue;
      (*mine)->accepted = theirs.accepted;
      (*mine)->value = theirs.value;
      (*mine)->promised = std::max((*mine)->promised, theirs.accepted);
      store_.Save();
    }
    // Each shard stands for its registers, whose number no report tells.
    job_->Report({.done = report->registers.size(),
                  .backlog = shards_left_,
                  .position = fmt::format("shard {}", asked.shard.value)});
    if (!report->more) co_return true;
    asked.from_start = false;
    asked.after = report->registers.back().first;
    resilience::Backoff backoff(resilience::kRoutingRetry);
    while (store_.overloaded()) co_await runtime::Sleep(world_.executor(), backoff.Next());
  }
}

Task<Result<RecallReport>> Recall::Ask(NodeId to, RecallAsked asked) {
  if (!transport_.connected(to)) co_return Fail(ErrorCode::kConnectFailed);
  const Instant deadline = world_.Now() + kPatience;
  COT_CO_ASSIGN(const std::string bytes,
                co_await transport_.Call(to, Method::kPaxosRecall, Encode(asked), deadline));
  std::optional<RecallReport> report = DecodeRecallReport(bytes);
  if (!report) co_return Fail(ErrorCode::kMalformed, "a recall's report");
  co_return std::move(*report);
}

void Recall::SayWhatIsMissing(ShardId shard, NodeId node, const Error& error) {
  if (world_.Now() < say_again_) return;
  say_again_ = world_.Now() + kSayAgain;
  world_.log().Info("node", "shard {}: its acceptor waits for node {}: {}", shard.value, node.value,
                    Describe(error));
}

}  // namespace coterie::node::registers
