// Who leads the control group decides when range shards split, merge and change hands, by what all
// nodes tell of those that they lead. Whoever carries it out is told by the cluster map.

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

#include "clock/wall_interval.h"
#include "coterie/control.pb.h"
#include "node/control/apply.h"
#include "node/settings/full.h"
#include "node/settings/range_settings.h"
#include "node/shards/range_borders.h"
#include "node/shards/range_group.h"

namespace coterie::node {

using placement::RangeStep;

namespace {
constexpr Duration kLook = 1s;
constexpr Duration kTellWithin = 1s;
constexpr Duration kPatience = 5s;
/// A border that balances a load stays for so long after that has ceased: it may come back.
constexpr std::uint64_t kKeptAfterLoadMs = 30 * 60 * 1000;
/// Both halves of a shard with one gateway stay on that node, so a split helps only near the
/// capacity of a reactor. A limit that an operator has set is used as it is.
constexpr std::uint32_t kGatewayFactor = 32;
/// As long as a backup holds the history for, so that neither shortens the other's hold.
constexpr std::uint64_t kHistoryHeldMs = 10 * 60 * 1000;
}  // namespace

runtime::Task<void> RangeBorders::DecideLoop() {
  for (;;) {
    co_await runtime::Sleep(host_.world.executor(), kLook);
    if (!control_->replica().status().leading) continue;
    std::vector<std::string> names;
    for (const auto& [name, keyspace] : state_.map()->keyspaces) {
      if (keyspace.promise.partition == keyspace::Partition::kRange) names.push_back(name);
    }
    for (std::string& name : names) co_await Decide(std::move(name));
  }
}

runtime::Task<std::map<ShardId, txn::ShardLoad>> RangeBorders::Loads(std::string keyspace) {
  std::map<ShardId, txn::ShardLoad> loads;
  bool old_reader = false;
  const placement::ClusterMapPtr map = state_.map();
  txn::Request request;
  request.mutable_tell()->set_keyspace(keyspace);
  const std::string body = request.SerializeAsString();
  for (const auto& [node, info] : map->nodes) {
    txn::Reply reply;
    if (node == host_.self) {
      reply = (co_await Tell(keyspace)).value_or(txn::Reply());
    } else if (host_.transport.connected(node)) {
      const Instant deadline = host_.world.Now() + kTellWithin;
      const auto answer =
          co_await host_.transport.Call(node, Method::kRange, body, deadline, kControlShard);
      if (!answer || !reply.ParseFromString(*answer)) continue;
    }
    for (const txn::ShardLoad& load : reply.loads()) loads[ShardId(load.shard())] = load;
    old_reader = old_reader || reply.wanted();
  }
  if (old_reader) co_await HoldHistory(std::move(keyspace));
  co_return loads;
}

// A statement that is still reading must find its snapshot in the shards that it comes to later.
runtime::Task<void> RangeBorders::HoldHistory(std::string keyspace) {
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  const std::uint64_t held_until_ms = RangeSettingsOf(*state_.policy(), keyspace).held_until_ms;
  if (held_until_ms > now_ms + kHistoryHeldMs / 2) co_return;
  control::Command command;
  command.mutable_change_setting()->set_keyspace(std::move(keyspace));
  command.mutable_change_setting()->set_name(std::string(kHeldSetting));
  command.mutable_change_setting()->set_value(std::to_string(now_ms + kHistoryHeldMs));
  // If it fails, the next look tries again.
  (void)co_await Propose(command.SerializeAsString(), host_.world.Now() + kPatience);
}

runtime::Task<void> RangeBorders::Decide(std::string name) {
  const std::map<ShardId, txn::ShardLoad> told = co_await Loads(name);
  const placement::ClusterMapPtr map = state_.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) co_return;
  const RangeLimits limits = state_.RangeLimitsOf(name);
  const std::uint64_t now_ms = clock::MiddleMs(host_.world.WallNow());
  // One node alone has the same to do for two halves, and more where a transaction writes in both.
  const bool alone = map->nodes.size() == 1;
  std::vector<placement::RangeLoad> loads;
  for (const placement::Shard& shard : keyspace->shards) {
    placement::RangeLoad& load = loads.emplace_back();
    if (const auto found = told.find(shard.id); found != told.end()) {
      load = {.leader = NodeId(found->second.leader()),
              .bytes = found->second.bytes(),
              .requests = found->second.requests(),
              .balanced = alone ? std::string() : found->second.balanced(),
              .gateway = NodeId(found->second.gateway())};
    }
    load.busy = std::ranges::any_of(shard.replicas, [&](const placement::ShardReplica& replica) {
      return replica.phase != placement::Phase::kActive || !map->nodes.contains(replica.node);
    });
    const auto border = state_.borders().find(shard.id);
    if (border == state_.borders().end()) continue;
    load.kept = border->second.kept_until_ms > now_ms;
    if (border->second.work == Border::Work::kNone) continue;
    load.busy = true;
    if (loads.size() > 1) std::prev(loads.end(), 2)->busy = true;
  }
  std::uint64_t bytes = 0;
  for (const placement::RangeLoad& load : loads) bytes += load.bytes;
  const bool all = std::ranges::all_of(
      keyspace->shards, [&told](const placement::Shard& shard) { return told.contains(shard.id); });
  const Status judged = co_await JudgeQuota(name, bytes, all);
  if (!judged) host_.world.log().Info("ranges", "{}: {}", name, Describe(judged.error()));
  const std::uint64_t split_bytes = SplitBytesInCluster(limits.split_bytes, map->nodes.size());
  const bool default_rate = limits.split_requests == RangeLimits().split_requests;
  const placement::RangeRules rules{.split_bytes = split_bytes,
                                    .split_requests = limits.split_requests,
                                    .merge = limits.merge,
                                    .gateway_factor = default_rate ? kGatewayFactor : 1};
  const auto reached = [this](NodeId node) {
    return node == host_.self || host_.transport.connected(node);
  };
  const placement::Keyspace here = placement::OnlyOn(reached, *keyspace);
  for (RangeStep& step : placement::NextRangeSteps(here, loads, rules)) {
    const Status done = co_await Do(name, std::move(step));
    if (!done) host_.world.log().Info("ranges", "{}: {}", name, Describe(done.error()));
  }
}

runtime::Task<Status> RangeBorders::JudgeQuota(std::string keyspace, std::uint64_t bytes,
                                               bool all) {
  const PolicyPtr policy = state_.policy();
  const std::uint64_t most = QuotaOf(*policy, keyspace).bytes;
  const bool was_full = IsFull(*policy, keyspace);
  const bool full = IsFull(most, bytes, was_full);
  // Who has not told may hold the rest; without a quota that does not matter.
  if (full == was_full || (!full && most != 0 && !all)) co_return Ok();
  control::Command command;
  command.mutable_change_setting()->set_keyspace(std::move(keyspace));
  command.mutable_change_setting()->set_name(std::string(kFullSetting));
  command.mutable_change_setting()->set_value(full ? "yes" : "");
  const Status done = co_await Propose(command.SerializeAsString(), host_.world.Now() + kPatience);
  co_return done;
}

runtime::Task<Status> RangeBorders::Do(std::string keyspace, RangeStep step) {
  txn::Request request;
  if (step.what == RangeStep::What::kLead) {
    request.mutable_lead()->set_node(step.to.value);
    COT_CO_TRY(co_await AskShard(step.shard, std::move(request)));
    co_return Ok();
  }
  control::Command command;
  control::ChangeBorder& change = *command.mutable_change_border();
  change.set_keyspace(std::move(keyspace));
  change.set_at(std::move(step.at));
  if (step.what == RangeStep::What::kHalve) {
    request.mutable_halve();
    COT_CO_ASSIGN(const txn::Reply middle, co_await AskShard(step.shard, std::move(request)));
    if (middle.next().empty()) co_return Ok();  // it is still looking, or has only one key
    change.set_at(middle.next());
  } else if (step.what == RangeStep::What::kSplit) {
    change.set_kept_until_ms(clock::MiddleMs(host_.world.WallNow()) + kKeptAfterLoadMs);
  } else {
    const placement::Shard* const shard = state_.map()->FindShard(step.shard);
    if (shard == nullptr) co_return Ok();
    change.set_at(shard->begin);
    change.set_merge(true);
  }
  const Instant deadline = host_.world.Now() + kPatience;
  const Status done = co_await Propose(command.SerializeAsString(), deadline);
  // Somebody else was faster: the next look shows it.
  if (!done && done.error().code != ErrorCode::kStaleEpoch) co_return done;
  co_return Ok();
}

}  // namespace coterie::node
