// What people ask of the shards of a keyspace that is partitioned by range.

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "clock/wall_interval.h"
#include "coterie/control.pb.h"
#include "placement/range_steps.h"
#include "resilience/backoff.h"
#include "runtime/at_once.h"
#include "service/txn/transactions.h"

namespace coterie::node {

namespace {
constexpr ShardId kNoShard{0};  // what is asked of a node, and of no shard
constexpr Duration kTellWithin = 2s;
/// What was split by hand is not merged by itself for a day.
constexpr std::uint64_t kKeptAfterHandMs = 24ull * 60 * 60 * 1000;
constexpr std::size_t kHandedOverAtOnce = 16;
constexpr std::size_t kMeasuredAtOnce = 16;
constexpr std::size_t kNodesAskedAtOnce = 64;
constexpr Duration kLookAgain = 200ms;
/// What is left for leaders when replicas are not waited for any more.
constexpr Duration kForLeaders = 2s;

txn::Request Changing(const control::Command& command) {
  txn::Request request;
  request.mutable_change()->set_command(command.SerializeAsString());
  return request;
}
}  // namespace

runtime::Task<Status> Transactions::ChangeBorder(std::string keyspace, std::string at, bool merge,
                                                 Instant deadline) {
  control::Command command;
  control::ChangeBorder& change = *command.mutable_change_border();
  change.set_keyspace(std::move(keyspace));
  change.set_at(std::move(at));
  change.set_merge(merge);
  if (!merge) {
    change.set_kept_until_ms(clock::MiddleMs(host_.world.WallNow()) + kKeptAfterHandMs);
  }
  COT_CO_TRY(co_await host_.shards.Call(kNoShard, Changing(command), {.deadline = deadline}));
  co_return Ok();
}

runtime::Task<Status> Transactions::SetLimits(std::string keyspace, RangeLimits limits,
                                              Instant deadline) {
  control::Command command;
  control::RangeLimits& wanted = *command.mutable_limit_ranges();
  wanted.set_keyspace(std::move(keyspace));
  wanted.set_split_bytes(limits.split_bytes);
  wanted.set_split_requests(limits.split_requests);
  wanted.set_merge(limits.merge);
  COT_CO_TRY(co_await host_.shards.Call(kNoShard, Changing(command), {.deadline = deadline}));
  co_return Ok();
}

runtime::Task<Result<Ranges::Heat>> Transactions::HeatOf(std::string keyspace, Instant deadline) {
  COT_CO_ASSIGN(const RoutesPtr routes, RoutesOf(keyspace));
  std::set<NodeId> holders{host_.self};
  for (const placement::Shard& shard : routes->shards) {
    for (const placement::ShardReplica& replica : shard.replicas) holders.insert(replica.node);
  }
  const std::vector<NodeId> nodes(holders.begin(), holders.end());
  const Instant until = std::min(deadline, host_.world.Now() + kTellWithin);
  txn::Request request;
  request.mutable_tell()->set_keyspace(std::move(keyspace));
  COT_CO_ASSIGN(const txn::Reply own,
                co_await host_.shards.Call(kNoShard, txn::Request(request), {.deadline = until}));
  std::vector<txn::Reply> replies(nodes.size());
  const auto ask = [&](std::size_t i) -> runtime::Task<void> {
    if (nodes[i] == host_.self || !host_.shards.IsConnected(nodes[i])) co_return;
    const auto answer = co_await host_.shards.CallNode(nodes[i], kNoShard, Method::kRange,
                                                       request.SerializeAsString(), until);
    if (answer && !replies[i].ParseFromString(*answer)) replies[i].Clear();
  };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), nodes.size(), kNodesAskedAtOnce, &ask);
  Heat heat;
  heat.limits = {.split_bytes = own.limits().split_bytes(),
                 .split_requests = own.limits().split_requests(),
                 .merge = own.limits().merge()};
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const txn::Reply& reply = nodes[i] == host_.self ? own : replies[i];
    for (const txn::ShardLoad& load : reply.loads()) heat.loads[ShardId(load.shard())] = load;
  }
  co_return heat;
}

runtime::Task<Status> Transactions::Scatter(std::string name, Instant deadline) {
  for (;;) {
    COT_CO_ASSIGN(const Heat heat, co_await HeatOf(name, deadline));
    const placement::ClusterMapPtr map = host_.control.map();
    const placement::Keyspace* const keyspace = map->Find(name);
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, name);
    std::vector<placement::RangeLoad> loads;
    bool unsettled = false;
    for (const placement::Shard& shard : keyspace->shards) {
      const auto told = heat.loads.find(shard.id);
      const NodeId leader = told == heat.loads.end() ? NodeId() : NodeId(told->second.leader());
      loads.push_back({.leader = leader, .busy = placement::Moves(shard)});
      unsettled = unsettled || loads.back().busy || leader == NodeId();
    }
    const auto reached = [this](NodeId node) {
      return node == host_.self || host_.shards.IsConnected(node);
    };
    const std::vector<placement::RangeStep> steps = placement::SpreadLeaders(
        *keyspace, loads, placement::EligibleLeaders(*map, *keyspace, reached));
    const Instant now = host_.world.Now();
    if (steps.empty() && (!unsettled || now + kForLeaders >= deadline)) co_return Ok();
    const auto hand_over = [&](std::size_t n) -> runtime::Task<void> {
      txn::Request request;
      request.mutable_lead()->set_node(steps[n].to.value);
      // Who leads by now is seen at the next look.
      const Instant until = std::min(deadline, host_.world.Now() + kForLeaders);
      (void)co_await AskLeader(steps[n].shard, std::move(request), until);
    };
    co_await runtime::ForEachAtOnce(&host_.world.executor(), steps.size(), kHandedOverAtOnce,
                                    &hand_over);
    if (now + kLookAgain >= deadline) {
      co_return FailUnknown(ErrorCode::kTimedOut, "some shards are led as before");
    }
    co_await runtime::SleepUntil(host_.world.executor(), now + kLookAgain);
  }
}

runtime::Task<Result<std::uint64_t>> Transactions::SizeOf(std::string keyspace, std::string begin,
                                                          std::string end, Instant deadline) {
  for (resilience::Backoff backoff(resilience::kRoutingRetry); host_.world.Now() < deadline;) {
    COT_CO_ASSIGN(const RoutesPtr routes, RoutesOf(keyspace));
    std::vector<txn::Request> requests;
    std::string from = begin;
    do {
      txn::Span& span = *requests.emplace_back().mutable_measure()->mutable_span();
      span.set_begin(from);
      span.set_end(std::string(txn::FirstEnd(end, routes->EndOf(from))));
      from = span.end();
    } while (from != end);
    std::uint64_t bytes = 0;
    bool complete = true;
    const auto measure = [&](std::size_t n) -> runtime::Task<void> {
      const ShardId shard = routes->ShardOf(requests[n].measure().span().begin());
      const Instant until = std::min(deadline, host_.world.Now() + kTellWithin);
      const auto reply = co_await AskLeader(shard, requests[n], until);
      complete = complete && reply && reply->result() == txn::Reply::DONE;
      if (reply) bytes += reply->bytes();
    };
    co_await runtime::ForEachAtOnce(&host_.world.executor(), requests.size(), kMeasuredAtOnce,
                                    &measure);
    if (complete) co_return bytes;
    co_await runtime::Sleep(host_.world.executor(), backoff.Next());
  }
  co_return Fail(ErrorCode::kTimedOut, "a shard has not reported its size");
}

}  // namespace coterie::node
