#include "node/shards/replica_mover.h"

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "node/control/apply_placement.h"
#include "node/control/batch.h"
#include "node/shards/compute.h"
#include "placement/plan.h"
#include "resilience/backoff.h"

namespace coterie::node {

namespace {
constexpr Duration kMoverPollInterval = 1s;
constexpr Duration kMoveProposalTimeout = 5s;
/// Between the rounds for a large map, each of which reads all shards.
constexpr Duration kLargeRoundInterval = 1s;
/// Between rounds that only changed sizes and request rates call for.
constexpr Duration kLoadRoundInterval = 10s;

/// The entries for the control log. Each command names the epoch that it was planned for, so the
/// state machine refuses it if the shard has changed since.
std::vector<std::string> PlanMoveEntries(placement::ClusterMap map,
                                         const placement::ClusterLoad& load) {
  map.keyspaces.erase(std::string(kMainKeyspace));  // the state machine places its voters
  std::vector<control::Command> commands;
  for (const placement::ShardChange& change : placement::NextSteps(map, load)) {
    control::SetReplicas& command = *commands.emplace_back().mutable_set_replicas();
    command.set_shard(change.shard.value);
    command.set_from_epoch(change.from.value);
    for (const auto& replica : change.replicas) ToProto(replica, command.add_replicas());
  }
  if (std::optional<control::Command> command = NonVotersCommand(map))
    commands.push_back(std::move(*command));
  return EncodeBatches(std::move(commands));
}
}  // namespace

runtime::Task<void> ReplicaMover::Loop() {
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    if (world_.Now() < not_before_) co_await runtime::SleepUntil(world_.executor(), not_before_);
    Status done = Ok();
    if (IsDue()) done = co_await PlanRound();
    if (!done) {
      world_.log().Warn("control", "{}", Describe(done.error()));
      planned_ = {};
      co_await runtime::Sleep(world_.executor(), backoff.Next());
      continue;
    }
    backoff.Reset();
    if (world_.Now() < not_before_) continue;
    co_await control_.changed().WaitUntil(world_.Now() + kMoverPollInterval);
  }
}

ReplicaMover::Inputs ReplicaMover::InputsOf(const LoadTable& table) const {
  return {control_.map()->version, table.major_revision(), table.IsComplete(world_.Now())};
}

bool ReplicaMover::IsDue() {
  const LoadTable* const table = uplink_.table();
  if (table == nullptr || control_.map()->version == 0) return false;
  return InputsOf(*table) != planned_ || (table->revision() != planned_revision_ &&
                                          world_.Now() >= planned_at_ + kLoadRoundInterval);
}

runtime::Task<Status> ReplicaMover::PlanRound() {
  uplink_.ProbeNodes();
  const LoadTable& table = *uplink_.table();
  planned_ = InputsOf(table);
  planned_revision_ = table.revision();
  planned_at_ = world_.Now();
  const placement::ClusterMapPtr map = control_.map();
  placement::ClusterLoad load = table.Snapshot(planned_at_);
  std::size_t shards = 0;
  for (const auto& [name, keyspace] : map->keyspaces) shards += keyspace.shards.size();
  if (shards > kShardsPlannedInlineMax) not_before_ = planned_at_ + kLargeRoundInterval;
  auto plan = [map, load = std::move(load)] { return PlanMoveEntries(*map, load); };
  std::vector<std::string> entries =
      co_await ComputePlan<std::vector<std::string>>(&world_, shards, std::move(plan));
  for (std::string& entry : entries) {
    const Status done =
        co_await control_.ProposeCommand(std::move(entry), world_.Now() + kMoveProposalTimeout);
    if (!done && done.error().code != ErrorCode::kStaleEpoch) co_return done;
  }
  co_return Ok();
}

}  // namespace coterie::node
