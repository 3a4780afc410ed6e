#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "health/cluster_view.h"
#include "health/keyspace_judge.h"
#include "node/access/access_control.h"
#include "node/kind/lanes.h"
#include "placement/data_centers.h"
#include "runtime/sync.h"
#include "runtime/turns.h"

namespace coterie::door::admin {
namespace {

double Seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

/// What the World knows of the process; every room tells of itself.
void AddProcess(runtime::World& world, MetricSamples& out) {
  const runtime::ProcessUsage usage = world.Usage();
  out.Add(Metric::kProcessMemory, usage.resident_bytes);
  out.Add(Metric::kProcessCpu, Seconds(usage.cpu));
  out.Add(Metric::kProcessFdsMax, world.DescriptorsMax());
  const runtime::TurnStats& turns = runtime::Turns();
  out.Add(Metric::kTurnDuration, turns.wall);
  out.Add(Metric::kLongestTurn, Seconds(turns.longest));
  out.Add(Metric::kLongestTurnWall, Seconds(turns.longest_wall));
  out.Add(Metric::kLongTurns, turns.long_turns);
  out.Add(Metric::kLaneBusy, Seconds(turns.wall.sum()), {"0"});
  out.Add(Metric::kLaneLongestTurn, Seconds(turns.longest), {"0"});
  for (const auto& [name, door] : world.connections().doors()) {
    out.Add(Metric::kConnections, door.open, {name});
    out.Add(Metric::kConnectionsRefused, door.refused, {name});
  }
  out.Add(Metric::kConnectionsMax, world.connections().max());
  for (const auto& [key, condition] : world.conditions().all()) {
    const ConditionInfo& info = InfoOf(key.first);
    out.Add(Metric::kCondition, 1, {info.name, NameOf(info.severity), key.second});
  }
}

void AddVerdict(const cli::KeyspaceView& view, MetricSamples& out) {
  out.Add(Metric::kKeyspaceInfo, 1, {view.name, view.replication});
  if (!view.unknown) {
    out.Add(Metric::kKeyspaceFailuresTolerated, view.can_lose, {view.name});
    out.Add(Metric::kKeyspaceHealthy, view.healthy ? 1 : 0, {view.name});
  }
  if (!view.data) return;
  out.Add(Metric::kKeyspaceDegraded, static_cast<double>(view.data->degraded), {view.name});
  out.Add(Metric::kKeyspaceUnreadable, static_cast<double>(view.data->unreadable), {view.name});
  out.Add(Metric::kKeyspaceRepairBytes, static_cast<double>(view.data->repair_bytes), {view.name});
  for (const cli::DataView::Disk& disk : view.data->disks) {
    out.Add(Metric::kChunkDiskFreeBytes, static_cast<double>(disk.free_bytes), {disk.path});
    out.Add(Metric::kChunkDiskSizeBytes, static_cast<double>(disk.total_bytes), {disk.path});
  }
}

/// One report's verdict on a shard depends only on how many of its replicas the node reaches, and
/// in how many failure domains. The result keeps one shard of each such kind, and the first two.
placement::ClusterMap WithoutSimilarShards(placement::ClusterMap map,
                                           const cli::NodeReport& report) {
  std::map<NodeId, std::string> reached;  // with their failure domains
  const auto add = [&](NodeId node) {
    const auto info = map.nodes.find(node);
    if (info == map.nodes.end()) return;
    reached[node] = cli::FailureDomainKey(info->second.name, RackOf(info->second));
  };
  add(NodeId(report.id));
  for (const cli::PeerReport& peer : report.peers) {
    if (cli::Joined(report, peer, cli::Evidence())) add(NodeId(peer.id));
  }
  for (auto& [name, keyspace] : map.keyspaces) {
    std::set<std::pair<std::size_t, std::size_t>> kinds;
    placement::ShardList kept;
    std::vector<std::string_view> domains;
    for (const placement::Shard& shard : keyspace.shards) {
      domains.clear();
      for (const placement::ShardReplica& replica : shard.replicas) {
        const auto found = reached.find(replica.node);
        if (replica.phase == placement::Phase::kActive && found != reached.end())
          domains.emplace_back(found->second);
      }
      std::ranges::sort(domains);
      const std::size_t repeated = std::ranges::unique(domains).size();
      if (kinds.emplace(domains.size(), repeated).second || kept.size() < 2) kept.push_back(shard);
    }
    keyspace.shards = std::move(kept);
  }
  return map;
}

/// The verdict of `coterie status` on this node's report alone, so a scrape waits for no other
/// node.
runtime::Task<std::vector<cli::KeyspaceView>> JudgeOwnStatus(Call* call) {
  call->request.query.clear();
  const Result<net::HttpResponse> response = co_await GetStatus(call);
  const auto views = std::make_shared<std::vector<cli::KeyspaceView>>();
  if (!response) co_return *views;
  // With many shards this takes too long for a reactor.
  std::function<void()> judge = [views, status = response->body, map = call->parts.control->map()] {
    const cli::NodeReport report =
        cli::ParseNodeReport(cli::Json::Parse(status).value_or(cli::Json()));
    const json::Object keyspaces = KeyspacesJson(WithoutSimilarShards(*map, report));
    const cli::Json declared = cli::Json::Parse(keyspaces.text()).value_or(cli::Json());
    std::map<std::string, std::string> domains;
    for (const auto& [id, info] : map->nodes) domains[info.name] = RackOf(info);
    *views = cli::JudgeAlone(report, declared["keyspaces"], std::move(domains));
  };
  co_await call->node.world().Offload(std::move(judge));
  co_return std::move(*views);
}

MetricSamples ReadSamples(node::Node& node, std::string_view version, const AdminParts& parts) {
  MetricSamples samples = node.world().metrics().Read();
  samples.Add(Metric::kBuildInfo, 1, {version});
  samples.Add(Metric::kReady, node.ready() && CheckKeyspaces(node, parts) ? 1 : 0);
  AddProcess(node.world(), samples);
  return samples;
}

bool HasAuthentication(const AdminParts& parts) {
  return parts.access != nullptr && parts.access->on();
}

/// A partition's token is a hash without a secret, so it gives away a key that can be guessed.
void HidePartitionTokens(MetricSamples& samples) {
  samples.RankLastLabel(Metric::kCqlHotPartition);
  samples.RankLastLabel(Metric::kCqlLargePartition);
}

}  // namespace

std::string MetricsText(node::Node& node, std::string_view version, const AdminParts& parts) {
  MetricSamples samples = ReadSamples(node, version, parts);
  if (HasAuthentication(parts)) HidePartitionTokens(samples);
  return samples.Text();
}

AsyncResponse GetMetrics(Call* call) {
  constexpr Duration kVerdictTimeout = 3s;  // a stuck disk may occupy the offload threads
  // With that parameter, the route is for administrators.
  const bool shows_tokens =
      call->Query("tokens") || (!HasAuthentication(call->parts) && call->Query("redact") != "1");
  if (call->parts.lanes != nullptr) co_await call->parts.lanes->Refresh();
  std::optional<std::vector<cli::KeyspaceView>> views;
  if (call->state.backups != nullptr && call->parts.control != nullptr) {
    views = co_await runtime::WithDeadline(call->node.world().executor(), JudgeOwnStatus(call),
                                           call->Now() + kVerdictTimeout);
  }
  MetricSamples samples = ReadSamples(call->node, call->state.version, call->parts);
  if (!shows_tokens) HidePartitionTokens(samples);
  if (views) {
    for (const cli::KeyspaceView& view : *views) AddVerdict(view, samples);
  }
  co_return net::HttpResponse{.content_type = "text/plain; version=0.0.4", .body = samples.Text()};
}

}  // namespace coterie::door::admin
