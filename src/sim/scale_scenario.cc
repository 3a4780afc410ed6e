#include "sim/scale_scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "node/control/operator_control.h"
#include "node/kind/kind.h"
#include "node/kind/ranges.h"

namespace coterie::sim {
namespace {

using runtime::Task;

constexpr Duration kRequestTimeout = 20s;
constexpr Duration kStepTimeout = 120s;
constexpr Duration kSettleTimeout = 900s;
/// Long enough for groups to quiesce, and for unused connections to close.
constexpr Duration kBecomesIdle = 30s;
constexpr Duration kIdleWindow = 10s;
/// The planner has finished if it has changed nothing for so long.
constexpr Duration kQuiet = 15s;
constexpr std::size_t kSplits = 10;
constexpr std::size_t kReplicas = 3;

double SecondsOf(Duration duration) { return std::chrono::duration<double>(duration).count(); }

Instant DeadlineAt(server::Server& server) { return server.node().world().Now() + kRequestTimeout; }

PerNode Summarize(std::vector<double> counts) {
  std::ranges::sort(counts);
  return {.median = counts[counts.size() / 2], .max = counts.back()};
}

/// A request that is repeated after an unknown outcome may find its work done.
Task<Status> Tolerating(ErrorCode done_already, Task<Status> request) {
  Status status = co_await std::move(request);
  co_return !status && status.error().code == done_already ? Ok() : status;
}

}  // namespace

Status ScaleScenario::Failure(std::string_view what) const {
  const std::vector<std::string>& crashes = cluster_.failures();
  return Fail(ErrorCode::kTimedOut, crashes.empty() ? std::string(what) : crashes.front());
}

Status ScaleScenario::Join(std::size_t nodes) {
  cluster_.Add(nodes);
  const auto joined = [&] { return cluster_.Serving().size() == cluster_.size() - lost_.size(); };
  return cluster_.Await(joined, kStepTimeout) ? Ok() : Failure("not all nodes have joined");
}

Status ScaleScenario::Start(std::size_t nodes, std::size_t shards) {
  shards_ = shards;
  COT_TRY(Join(ScaleCluster::kFounders));
  const auto upgraded = [&] { return cluster_.map()->active_version == node::kNewestVersion; };
  if (!cluster_.Await(upgraded, kStepTimeout)) return Failure("the newest version is not active");
  COT_TRY(cluster_.Retry(
      [](server::Server& at) {
        return at.node().operators().Set({"", "large_cluster"}, "yes", DeadlineAt(at));
      },
      kStepTimeout));
  COT_TRY(Join(nodes - ScaleCluster::kFounders));
  keyspace::Promise promise{.name = kScaleKeyspace, .partition = keyspace::Partition::kRange};
  for (std::size_t i = 1; i < shards; ++i) promise.split_at.push_back(ScaleKeyOf(i));
  COT_TRY(cluster_.Retry(
      [&promise](server::Server& at) {
        return Tolerating(ErrorCode::kKeyspaceExists,
                          at.node().control().CreateKeyspace(promise, DeadlineAt(at)));
      },
      kStepTimeout));
  if (!cluster_.Await([&] { return cluster_.AllFollow(); }, kStepTimeout)) {
    return Failure("not all nodes have the new keyspace");
  }
  return AppendToAll();
}

Status ScaleScenario::AppendToAll() {
  for (std::size_t shard = 0; shard < shards_; ++shard) {
    if (HasMajority(shard)) workload_.Append({shard});
  }
  return AwaitCommits();
}

Status ScaleScenario::AwaitCommits() {
  if (cluster_.Await([&] { return workload_.pending() == 0; }, kStepTimeout)) return Ok();
  return Failure(workload_.DescribePending());
}

std::vector<runtime::Traffic> ScaleScenario::Traffic() {
  std::vector<runtime::Traffic> all(cluster_.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    all[i] = cluster_.simulation().traffic(cluster_.handle(i));
  }
  return all;
}

PerNode ScaleScenario::MeasureIdleMessages() {
  cluster_.simulation().RunFor(kBecomesIdle);
  const std::vector<runtime::Traffic> before = Traffic();
  cluster_.simulation().RunFor(kIdleWindow);
  const std::vector<runtime::Traffic> after = Traffic();
  std::vector<double> messages(after.size());
  idle_bytes_.resize(after.size());
  for (std::size_t i = 0; i < after.size(); ++i) {
    const std::uint64_t writes = after[i].writes_sent - before[i].writes_sent +
                                 after[i].writes_received - before[i].writes_received;
    const std::uint64_t bytes = after[i].bytes_received - before[i].bytes_received;
    messages[i] = static_cast<double>(writes) / SecondsOf(kIdleWindow);
    idle_bytes_[i] = static_cast<double>(bytes) / SecondsOf(kIdleWindow);
  }
  return Summarize(std::move(messages));
}

Result<PerNode> ScaleScenario::MeasureSplitBytes() {
  COT_ASSERT(idle_bytes_.size() == cluster_.size());
  const std::vector<runtime::Traffic> before = Traffic();
  const Instant began = cluster_.simulation().Now();
  for (std::size_t i = 0; i < kSplits; ++i) {
    COT_TRY(cluster_.Retry(
        [i](server::Server& at) {
          return at.kinds().ranges()->ChangeBorder(
              kScaleKeyspace, fmt::format("{}-{}", ScaleKeyOf(0), i), false, DeadlineAt(at));
        },
        kStepTimeout));
    if (!cluster_.Await([&] { return cluster_.AllFollow(); }, kStepTimeout)) {
      return std::unexpected(Failure("not all nodes know the split").error());
    }
  }
  const double seconds = SecondsOf(cluster_.simulation().Now() - began);
  const std::vector<runtime::Traffic> after = Traffic();
  std::vector<double> bytes(after.size());
  for (std::size_t i = 0; i < after.size(); ++i) {
    const auto received = static_cast<double>(after[i].bytes_received - before[i].bytes_received);
    bytes[i] = (received - (idle_bytes_[i] * seconds)) / kSplits;
  }
  return Summarize(std::move(bytes));
}

std::string ScaleScenario::FindUnsettled(const placement::ClusterMap& map) const {
  for (const placement::Shard& shard : map.Find(kScaleKeyspace)->shards) {
    const auto active = [&](const placement::ShardReplica& replica) {
      return replica.phase == placement::Phase::kActive && map.nodes.contains(replica.node);
    };
    const bool settled =
        shard.replicas.size() == kReplicas && std::ranges::all_of(shard.replicas, active);
    if (settled || without_majority_.contains(shard.id)) continue;
    std::string text = fmt::format("shard {} has", shard.id.value);
    for (const placement::ShardReplica& replica : shard.replicas) {
      text += fmt::format(" {} ({})", map.NameOf(replica.node), ToText(replica.phase));
    }
    return text;
  }
  return "";
}

Result<Instant> ScaleScenario::AwaitSettled() {
  runtime::Simulation& simulation = cluster_.simulation();
  placement::ClusterMapPtr seen = cluster_.map();
  Instant changed_at = simulation.Now();
  const auto settled = [&] {
    const std::size_t a = simulation.random().Below(shards_);
    const std::size_t b = simulation.random().Below(shards_);
    if (a != b && HasMajority(a) && HasMajority(b)) workload_.Append({a, b});
    const placement::ClusterMapPtr map = cluster_.map();
    for (const ShardId id : placement::ChangedShards(*seen, *map)) {
      const placement::Shard* const shard = map->FindShard(id);
      if (shard == nullptr || without_majority_.contains(id)) continue;
      changed_at = simulation.Now();
      for (const placement::ShardReplica& replica : shard->replicas)
        joined_.emplace(id, replica.node);
    }
    seen = map;
    return simulation.Now() - changed_at >= kQuiet && FindUnsettled(*map).empty();
  };
  if (!cluster_.Await(settled, kSettleTimeout)) {
    return std::unexpected(Failure("replicas still move: " + FindUnsettled(*seen)).error());
  }
  COT_TRY(AwaitCommits());
  return changed_at;
}

Result<double> ScaleScenario::Grow(std::size_t nodes) {
  COT_TRY(AwaitSettled());
  const auto note_replicas = [this] {
    const placement::ClusterMapPtr map = cluster_.map();
    for (const placement::Shard& shard : map->Find(kScaleKeyspace)->shards) {
      for (const placement::ShardReplica& replica : shard.replicas) {
        joined_.emplace(shard.id, replica.node);
      }
    }
    return static_cast<double>(joined_.size());
  };
  joined_.clear();
  const double before = note_replicas();
  COT_TRY(Join(nodes));
  note_replicas();
  COT_TRY(AwaitSettled());
  return (note_replicas() - before) / before;
}

Result<Duration> ScaleScenario::Lose(std::size_t nodes) {
  runtime::Simulation& simulation = cluster_.simulation();
  simulation.RunFor(2 * node::NodeConfig().quiesce_after);
  const auto power_off = [&](std::size_t machine) {
    lost_.insert(cluster_.id(machine));
    simulation.Kill(cluster_.handle(machine), runtime::Death::kPowerOff);
  };
  const NodeId leader = cluster_.server(0)->node().control().leader().node;
  COT_ASSERT(leader != NodeId() && leader.value <= ScaleCluster::kFounders);
  power_off(leader.value - 1);
  while (lost_.size() < nodes) {
    const std::size_t machine = cluster_.AnyServing();
    if (machine >= ScaleCluster::kFounders) power_off(machine);
  }
  const Instant lost_at = simulation.Now();
  const placement::ClusterMapPtr map = cluster_.map();
  const auto is_lost = [&](const placement::ShardReplica& r) { return lost_.contains(r.node); };
  for (std::size_t i = 0; i < shards_; ++i) {
    const placement::Shard& shard = map->Find(kScaleKeyspace)->ShardOf(ScaleKeyOf(i));
    if (std::ranges::count_if(shard.replicas, is_lost) < 2) continue;
    without_majority_.insert(shard.id);
    unavailable_lists_.insert(i);
    if (std::ranges::all_of(shard.replicas, is_lost)) destroyed_lists_.push_back(i);
  }
  COT_TRY(AppendToAll());
  return workload_.last_commit() - lost_at;
}

Result<Duration> ScaleScenario::Repair() {
  const Instant began = cluster_.simulation().Now();
  for (const NodeId node : lost_) {
    COT_TRY(cluster_.Retry(
        [node](server::Server& at) {
          return Tolerating(ErrorCode::kNoNode,
                            at.node().control().RemoveNode(node, DeadlineAt(at)));
        },
        kStepTimeout));
  }
  COT_ASSIGN(const Instant repaired, AwaitSettled());
  return repaired - began;
}

Status ScaleScenario::Check() {
  COT_TRY(AppendToAll());
  const std::string anomaly = workload_.Check();
  return anomaly.empty() && cluster_.failures().empty() ? Ok() : Failure(anomaly);
}

}  // namespace coterie::sim
