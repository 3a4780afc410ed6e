#include "node/host/lane_view.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <utility>

#include "node/host/reactors.h"

namespace coterie::node {

using runtime::Task;

namespace {
constexpr char kLanesDir[] = "/lanes";
}  // namespace

std::string DirOfLane(const std::string& data_dir, std::size_t lane) {
  return fmt::format("{}{}/{}", data_dir, kLanesDir, lane);
}

Task<Result<std::size_t>> CountLanes(runtime::World* world, std::string data_dir,
                                     std::size_t reactors) {
  std::size_t lanes = reactors;
  COT_CO_ASSIGN(const bool there, co_await world->disk().Exists(data_dir + kLanesDir));
  if (!there) co_return lanes;
  COT_CO_ASSIGN(const auto names, co_await world->disk().List(data_dir + kLanesDir));
  for (const std::string& name : names) {
    std::size_t number = 0;
    const char* const end = name.data() + name.size();
    const auto read = std::from_chars(name.data(), end, number);
    const bool known = read.ec == std::errc() && read.ptr == end && number < kReactorIndexes;
    if (!known) co_return Fail(ErrorCode::kNewerData, data_dir + kLanesDir + "/" + name);
    lanes = std::max(lanes, number + 1);
  }
  co_return lanes;
}

LaneReport ReportOf(runtime::World& world) {
  LaneReport report;
  report.at = world.Now();
  report.turns = runtime::Turns();
  report.samples.Add(world.metrics().Read());
  for (const auto& [key, condition] : world.conditions().all()) {
    // Those are the machine's: the first lane has found them.
    const bool machine =
        key.first == ConditionKind::kDiskFull || key.first == ConditionKind::kDiskNearlyFull;
    if (!machine) report.conditions[key] = condition.text;
  }
  return report;
}

LaneReports::LaneReports(runtime::World& world)
    : world_(world), told_(world.metrics().AddSource([this](MetricSamples& out) { Tell(out); })) {}

void LaneReports::Take(std::size_t lane, LaneReport report) {
  const auto name = [lane](const Conditions::Key& key) {
    return fmt::format("lane {}{}{}", lane, key.second.empty() ? "" : ": ", key.second);
  };
  LaneReport& known = all_[lane];
  for (const auto& [key, text] : known.conditions) {
    if (!report.conditions.contains(key)) world_.Clear(key.first, name(key));
  }
  for (const auto& [key, text] : report.conditions) world_.Raise(key.first, name(key), text);
  known = std::move(report);
}

void LaneReports::Tell(MetricSamples& out) const {
  const auto seconds = [](Duration d) { return std::chrono::duration<double>(d).count(); };
  for (const auto& [lane, report] : all_) {
    const std::string number = std::to_string(lane);
    out.Add(report.samples);
    out.Add(Metric::kTurnDuration, report.turns.wall);
    out.Add(Metric::kLaneBusy, seconds(report.turns.wall.sum()), {number});
    out.Add(Metric::kLaneLongestTurn, seconds(report.turns.longest), {number});
  }
}

NodeHealth LaneDetector::HealthOf(NodeId node) const {
  const auto found = std::ranges::lower_bound(health_, node, {}, &NodeHealth::node);
  if (found != health_.end() && found->node == node) return *found;
  NodeHealth unknown;
  unknown.node = node;
  return unknown;
}

// The first lane publishes last, so this one has whatever that one has when it replies.
Task<Status> LaneControl::Newest(Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline,
                            [&there = at_home_, deadline] { return there.Newest(deadline); });
}

Task<Status> LaneControl::ReplaceUsers(access::UsersPtr next, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline,
                            [&there = users_at_home_, next = std::move(next), deadline] {
                              return there.ReplaceUsers(next, deadline);
                            });
}

Task<Status> LaneControl::ProposeCommand(std::string command, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline,
                            [&there = at_home_, command = std::move(command), deadline] {
                              return there.ProposeCommand(command, deadline);
                            });
}

Task<Status> LaneControl::CreateKeyspace(keyspace::Promise promise, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline,
                            [&there = at_home_, promise = std::move(promise), deadline] {
                              return there.CreateKeyspace(promise, deadline);
                            });
}

Task<Status> LaneControl::DropKeyspace(std::string name, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline,
                            [&there = at_home_, name = std::move(name), deadline] {
                              return there.DropKeyspace(name, deadline);
                            });
}

Task<Status> LaneControl::ChangeSchema(std::string keyspace, ShardId first_shard,
                                       placement::TableSchema schema, std::string dropped_table,
                                       Instant deadline) {
  return runtime::Ask<void>(
      &lane_, &home_, deadline,
      [&there = at_home_, keyspace = std::move(keyspace), first_shard, schema = std::move(schema),
       dropped_table = std::move(dropped_table), deadline] {
        return there.ChangeSchema(keyspace, first_shard, schema, dropped_table, deadline);
      });
}

Task<Result<NodeId>> LaneControl::AddNode(placement::NodeInfo info, Instant deadline) {
  return runtime::Ask<NodeId>(&lane_, &home_, deadline,
                              [&there = at_home_, info = std::move(info), deadline] {
                                return there.AddNode(info, deadline);
                              });
}

Task<Status> LaneControl::DrainNode(NodeId node, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline, [&there = at_home_, node, deadline] {
    return there.DrainNode(node, deadline);
  });
}

Task<Status> LaneControl::RemoveNode(NodeId node, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline, [&there = at_home_, node, deadline] {
    return there.RemoveNode(node, deadline);
  });
}

Task<Status> LaneControl::ReportReplica(ShardId shard, Epoch epoch, NodeId node, Instant deadline) {
  return runtime::Ask<void>(&lane_, &home_, deadline,
                            [&there = at_home_, shard, epoch, node, deadline] {
                              return there.ReportReplica(shard, epoch, node, deadline);
                            });
}

}  // namespace coterie::node
