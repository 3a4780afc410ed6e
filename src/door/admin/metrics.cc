#include <chrono>

#include "door/admin/call.h"
#include "node/kind/lanes.h"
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

}  // namespace

std::string MetricsText(node::Node& node, std::string_view version, const AdminParts& parts) {
  MetricSamples samples = node.world().metrics().Read();
  samples.Add(Metric::kBuildInfo, 1, {version});
  samples.Add(Metric::kReady, node.ready() && CheckKeyspaces(node, parts) ? 1 : 0);
  AddProcess(node.world(), samples);
  return samples.Text();
}

AsyncResponse GetMetrics(Call* call) {
  if (call->parts.lanes != nullptr) co_await call->parts.lanes->Refresh();
  co_return net::HttpResponse{.content_type = "text/plain; version=0.0.4",
                              .body = MetricsText(call->node, call->state.version, call->parts)};
}

}  // namespace coterie::door::admin
