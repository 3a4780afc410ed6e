// Starts and ends the background jobs of a Raft keyspace.
#include <string>
#include <utility>

#include "node/route/directory.h"
#include "runtime/jobs.h"
#include "service/redis/commands_state.h"

namespace coterie::redis {

runtime::Task<Result<runtime::JobStep>> OrderedCommands::State::RunJobStep(std::string keyspace,
                                                                           JobStepOf step) {
  if (parts.directory != nullptr && parts.directory->control().IsBeingRestored(keyspace)) {
    co_return runtime::JobStep::IdleFor(ordered::kIdleCheckInterval);
  }
  // No client of this node may have used the keyspace yet.
  const placement::ClusterMapPtr map = parts.map ? parts.map() : nullptr;
  if (const auto* found = map ? map->Find(keyspace) : nullptr) Jobs(*map, *found);
  co_return co_await (Jobs(keyspace).*step)();
}

void OrderedCommands::SweepExpired(std::string keyspace) {
  State* const state = state_.get();
  const auto start = [&](runtime::JobSpec spec, State::JobStepOf step) {
    state->sweeps[keyspace].Spawn(runtime::RunJob(
        &state->world, std::move(spec),
        [state, keyspace, step] { return state->RunJobStep(keyspace, step); },
        ordered::kIdleCheckInterval));
  };
  runtime::JobSpec expiry = ordered::ExpiryJobOf(keyspace);
  start({.kind = runtime::JobKind::kPurge, .subject = expiry.subject},
        &ordered::RaftJobs::PurgeSome);
  start(std::move(expiry), &ordered::RaftJobs::ExpireSome);
}

void OrderedCommands::EndSweep(const std::string& keyspace) { state_->sweeps.erase(keyspace); }

}  // namespace coterie::redis
