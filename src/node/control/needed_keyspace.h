#pragma once

#include <cstdint>

#include "base/status.h"
#include "base/time.h"
#include "keyspace/promise.h"
#include "keyspace/redis_database.h"
#include "node/control/control.h"
#include "runtime/executor.h"

namespace coterie::node {

/// Makes a keyspace that clients need and nobody has declared, with a copy on each machine that
/// stays, three at most. Good once there is one of that name, of whatever kind. Both outlive it.
/// Errors: those of Control::CreateKeyspace; kNoLeader also if the cluster has no map yet.
runtime::Task<Status> MakeNeededKeyspace(runtime::Executor* executor, Control* control,
                                         keyspace::Promise promise, Instant deadline,
                                         std::uint32_t redis_database = keyspace::kNoRedisDatabase);

}  // namespace coterie::node
