#pragma once

#include <functional>
#include <string>

#include "node/kind/kv_keyspace.h"
#include "runtime/jobs.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::redis::ordered {

/// Runs `step`, which is RaftJobs::ConvertKeysSome, as a job from the moment that `replica` leads a
/// store of the Redis model with keys in the shared layout. The job never ends, because a restore
/// may bring such keys.
runtime::Task<void> ConvertKeysWhenNeeded(
    runtime::World* world, std::string subject, std::function<node::KvKeyspace*()> replica,
    std::function<runtime::Task<Result<runtime::JobStep>>()> step);

}  // namespace coterie::redis::ordered
