#include "node/repair/rebuilder.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/varint_reader.h"
#include "keyspace/traits.h"
#include "node/control/control.h"
#include "node/host/transport.h"
#include "node/repair/rebuild_sources.h"
#include "placement/confinement.h"
#include "replication/leaderless/messages.h"
#include "runtime/at_once.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kDamagePollInterval = 2s;
constexpr std::size_t kSourcesAskedAtOnce = 64;
constexpr std::string_view kNotRebuiltSubject = "not rebuilt";

Stores ReportedAsDamaged(const Conditions& conditions, const std::string& data_dir) {
  Stores stores;
  for (const auto& [key, condition] : conditions.all()) {
    if (key.first != ConditionKind::kStateDamaged || key.second == kNotRebuiltSubject) continue;
    stores.merge(StoresNamedIn(key.second + ": " + condition.text, data_dir));
  }
  return stores;
}

/// The shards, with their keyspaces, for which `stores` may hold the only copy of a write. After a
/// network partition, one node alone may have hours of leaderless and multi-leader writes.
std::map<ShardId, std::string> ShardsToSalvage(const placement::ClusterMap& map, NodeId node,
                                               const Stores& stores) {
  const auto has_writes = [](const std::string& store) {
    return store.ends_with("cells") || store.ends_with("wal");
  };
  std::map<ShardId, std::string> shards;
  if (std::ranges::none_of(stores, has_writes)) return shards;
  for (const auto& [name, held] : map.keyspaces) {
    if (keyspace::TraitsOf(held.promise).agreement != keyspace::Agreement::kNone) continue;
    for (const placement::Shard& shard : held.shards) {
      if (placement::HasCopy(shard, node)) shards.emplace(shard.id, name);
    }
  }
  return shards;
}

std::string RebuildLossText(const std::map<ShardId, std::string>& shards) {
  std::set<std::string> names;
  for (const auto& [id, name] : shards) names.insert(name);
  if (names.empty()) return {};
  return fmt::format("writes that only this node had may be lost in {} '{}'",
                     names.size() == 1 ? "keyspace" : "keyspaces", fmt::join(names, "', '"));
}

/// Has this node's replicas hand over their writes, and fails until all have done so or given up.
Task<Status> SalvageLeaderlessWrites(const Rebuilder::Host* host, Stores stores,
                                     std::string* loss) {
  const auto shards = ShardsToSalvage(*host->control.map(), host->config.id, stores);
  std::map<ShardId, std::string> lossy;
  Status salvaged;
  for (const auto& [id, name] : shards) {
    std::string request = leaderless::Encode(leaderless::SalvageRequest{id});
    const auto done =
        co_await host->transport.Call(host->config.id, Method::kCells, std::move(request),
                                      host->world.Now() + kRequestTimeout, id);
    if (!done) {
      salvaged = Fail(ErrorCode::kOverloaded,
                      fmt::format("this node is handing over its writes to keyspace '{}'", name));
    } else if (!done->empty()) {
      lossy.emplace(id, name);
    }
  }
  *loss = RebuildLossText(lossy);
  co_return salvaged;
}

}  // namespace

Rebuilder::Rebuilder(Host host)
    : host_(std::move(host)), metrics_(host_.world.metrics().AddSource([this](MetricSamples& out) {
        std::erase_if(rebuild_times_, [this](auto at) { return !IsWithinADay(host_.world, at); });
        out.Add(Metric::kRecentRebuilds, rebuild_times_.size());
      })) {
  host_.transport.OnCall(Method::kRebuild,
                         [this](NodeId, const std::string&, Instant) { return OnAskedAsSource(); });
  host_.transport.OnGuest(Method::kRebuild,
                          [this](NodeId from, std::string body, Instant deadline) {
                            return OnAskedToApprove(from, std::move(body), deadline);
                          });
  scope_.Spawn(WatchForDamage());
  if (host_.world.conditions().Holds(ConditionKind::kRebuilding)) scope_.Spawn(FinishRebuild());
}

Task<void> Rebuilder::WatchForDamage() {
  runtime::World& world = host_.world;
  const std::string dir = host_.config.data_dir;
  rebuild_times_ = co_await ReadRebuildTimes(&world, dir);
  for (bool handed_over = false;;) {
    co_await runtime::Sleep(world.executor(), kDamagePollInterval);
    const Stores stores = ReportedAsDamaged(world.conditions(), dir);
    if (stores.empty()) continue;
    Status planned = Fail(ErrorCode::kInvalidConfig, "rebuild_damaged is false");
    if (host_.config.rebuild_damaged) {
      planned = co_await Approve(host_.config.id, stores, world.Now() + kRequestTimeout);
    }
    if (planned) planned = co_await CheckRebuildPlan(&world, dir, stores);
    std::string loss;
    if (planned) planned = co_await SalvageLeaderlessWrites(&host_, stores, &loss);
    if (planned) co_await host_.hand_over();  // stopping allows too little time on a busy disk
    if (planned) planned = co_await WriteRebuildPlan(&world, dir, stores, std::move(loss));
    if (planned) co_return host_.restart();
    world.Raise(ConditionKind::kStateDamaged, kNotRebuiltSubject, planned.error().message);
    if (!std::exchange(handed_over, true)) co_await host_.hand_over();
  }
}

Task<void> Rebuilder::FinishRebuild() {
  runtime::World& world = host_.world;
  const std::string loss = co_await ReadRebuildLoss(&world, host_.config.data_dir);
  world.Raise(ConditionKind::kRebuilding, {}, loss);
  co_await host_.await_recovery();
  do {  // PBFT replicas begin to catch up later than the others
    co_await runtime::Sleep(world.executor(), kDamagePollInterval);
  } while (world.conditions().Holds(ConditionKind::kCatchingUp));
  const Status removed = co_await world.disk().Remove(host_.config.data_dir + "/" + kDamagedDir);
  if (!removed) world.log().Warn("node", "removing damaged files: {}", Describe(removed.error()));
  if (!loss.empty()) world.log().Error("node", "rebuilt: {}", loss);
  world.Clear(ConditionKind::kRebuilding);
}

// From before it asks until it has caught up, a node is damaged, down or rebuilding. So of two
// nodes that share a shard, at most one gets the other's consent.
Task<Status> Rebuilder::Approve(NodeId node, Stores stores, Instant deadline) {
  const Status newest = co_await host_.await_newest_map(deadline);
  if (!newest) co_return Fail(ErrorCode::kNoLeader, "the control keyspace has no majority");
  const placement::ClusterMapPtr map = host_.control.map();
  COT_CO_ASSIGN(const std::set<NodeId> needed, SourcesOfRebuild(*map, node, stores));
  const std::vector<NodeId> sources(needed.begin(), needed.end());
  Status verdict;
  const auto ask = [&](std::size_t i) {
    return AskSource(sources[i], map->nodes.at(sources[i]).name, deadline, &verdict);
  };
  co_await runtime::ForEachAtOnce(&host_.world.executor(), sources.size(), kSourcesAskedAtOnce,
                                  &ask);
  co_return verdict;
}

Task<void> Rebuilder::AskSource(NodeId source, std::string name, Instant deadline,
                                Status* verdict) {
  if (!*verdict) co_return;
  const auto trouble = co_await host_.transport.Call(source, Method::kRebuild, {}, deadline);
  if (trouble && trouble->empty()) co_return;
  *verdict = Fail(ErrorCode::kConnectFailed,
                  trouble ? fmt::format("node {} has the condition {}", name, *trouble)
                          : fmt::format("node {} does not respond", name));
}

Task<Result<std::string>> Rebuilder::OnAskedAsSource() {
  for (const ConditionKind kind : {ConditionKind::kStateDamaged, ConditionKind::kContradiction,
                                   ConditionKind::kRebuilding, ConditionKind::kCatchingUp}) {
    if (host_.world.conditions().Holds(kind)) co_return std::string(InfoOf(kind).name);
  }
  co_return std::string();
}

Task<Result<std::string>> Rebuilder::OnAskedToApprove(NodeId from, std::string body,
                                                      Instant deadline) {
  VarintReader in(body);
  const std::uint64_t cluster = in.Varint();
  const NodeId node(in.Varint32());
  const std::vector<std::string> stores = in.List([&in] { return in.Bytes(); });
  if (!in.ok()) co_return Fail(ErrorCode::kMalformed, "a request to rebuild");
  if (cluster != host_.cluster_id) co_return Fail(ErrorCode::kWrongCluster);
  const placement::ClusterMapPtr map = host_.control.map();
  const auto member = map->nodes.find(node);
  const bool keyless = member != map->nodes.end() && member->second.public_key.empty();
  if (from != node && !keyless) {
    co_return Fail(ErrorCode::kNodeKeyRefused, "Only a node itself may ask to be rebuilt.");
  }
  const Stores damaged(stores.begin(), stores.end());
  COT_CO_TRY(co_await Approve(node, damaged, deadline));
  // A node that cannot start hands over nothing.
  co_return RebuildLossText(ShardsToSalvage(*host_.control.map(), node, damaged));
}

}  // namespace coterie::node
