// Starts and ends the background jobs of a Raft keyspace.
#include <string>
#include <utility>

#include "node/route/directory.h"
#include "runtime/jobs.h"
#include "service/redis/commands_state.h"
#include "service/redis/key_conversion_job.h"
#include "service/redis/shards/leader_balance.h"
#include "service/redis/shards/shard_routing.h"

namespace coterie::redis {
namespace {

runtime::Task<Result<runtime::JobStep>> CountEvictions(
    runtime::World* world, std::string keyspace, runtime::Task<Result<runtime::JobStep>> evict) {
  Result<runtime::JobStep> step = co_await std::move(evict);
  if (step && step->progress.done > 0) {
    world->metrics().counter(Metric::kRedisEvictedKeys, {keyspace}).Add(step->progress.done);
  }
  co_return step;
}

}  // namespace

runtime::Task<Result<runtime::JobStep>> OrderedCommands::State::RunJobStep(std::string keyspace,
                                                                           ShardId shard,
                                                                           JobStepOf step) {
  if (parts.directory != nullptr && parts.directory->control().IsBeingRestored(keyspace)) {
    co_return runtime::JobStep::IdleFor(ordered::kIdleCheckInterval);
  }
  // No client of this node may have used the keyspace yet.
  const placement::ClusterMapPtr map = parts.map ? parts.map() : nullptr;
  const placement::Keyspace* const found = map ? map->Find(keyspace) : nullptr;
  const bool current = found != nullptr &&
                       (shard == ShardId() ? !IsSharded(*found) : map->KeyspaceOf(shard) == found);
  if (current) Jobs(*map, *found, shard);
  co_return co_await (Jobs(keyspace, shard).*step)();
}

void OrderedCommands::SweepExpired(std::string keyspace, ShardId shard) {
  State* const state = state_.get();
  runtime::Scope& scope = state->sweeps[{keyspace, shard}];
  const auto start = [&](runtime::JobSpec spec, State::JobStepOf step) {
    scope.Spawn(runtime::RunJob(
        &state->world, std::move(spec),
        [state, keyspace, shard, step] { return state->RunJobStep(keyspace, shard, step); },
        ordered::kIdleCheckInterval));
  };
  runtime::JobSpec expiry = ordered::ExpiryJobOf(keyspace);
  if (shard != ShardId()) expiry.subject += " shard " + std::to_string(shard.value);
  runtime::JobSpec eviction{.kind = runtime::JobKind::kExpiry,
                            .subject = "eviction in " + expiry.subject,
                            .urgent_backlog = 100};
  scope.Spawn(ordered::ConvertKeysWhenNeeded(
      &state->world, "conversion of " + expiry.subject,
      [state, keyspace, shard] { return state->ReplicaOf(keyspace, shard); },
      [state, keyspace, shard] {
        return state->RunJobStep(keyspace, shard, &ordered::RaftJobs::ConvertKeysSome);
      }));
  start({.kind = runtime::JobKind::kPurge, .subject = expiry.subject},
        &ordered::RaftJobs::PurgeSome);
  start(std::move(expiry), &ordered::RaftJobs::ExpireSome);
  // Writers wait for this job, so it starts at once.
  scope.Spawn(runtime::RunJob(&state->world, std::move(eviction), [state, keyspace, shard] {
    return CountEvictions(&state->world, keyspace,
                          state->RunJobStep(keyspace, shard, &ordered::RaftJobs::EvictSome));
  }));
  const Parts& parts = state->parts;
  if (shard != ShardId() && parts.connected) {
    scope.Spawn(
        BalanceShardLeader(&state->world, shard, parts.map, parts.kv_shard, parts.connected));
  }
}

void OrderedCommands::EndSweep(const std::string& keyspace, ShardId shard) {
  state_->sweeps.erase({keyspace, shard});
}

}  // namespace coterie::redis
