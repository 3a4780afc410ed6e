#include "node/control/needed_keyspace.h"

#include <cstdint>

#include "node/control/default_replicas.h"
#include "resilience/backoff.h"

namespace coterie::node {
namespace {

/// Another node has created it, or the number of nodes has changed meanwhile.
bool MayCome(const Error& error) {
  return error.code == ErrorCode::kKeyspaceExists || error.code == ErrorCode::kTooFewNodes;
}

}  // namespace

runtime::Task<Status> MakeNeededKeyspace(runtime::Executor* executor, Control* control,
                                         keyspace::Promise promise, Instant deadline,
                                         std::uint32_t redis_database) {
  for (resilience::Backoff backoff(resilience::kRoutingRetry);;) {
    const placement::ClusterMapPtr map = control->map();
    if (map->Find(promise.name) != nullptr) co_return Ok();
    if (map->nodes.empty()) {  // a new cluster: how many copies there can be is not known yet
      const bool notified = co_await control->changed().WaitUntil(deadline);
      if (!notified) co_return Fail(ErrorCode::kNoLeader, "the cluster map is not there yet");
      continue;
    }
    promise.replicas = DefaultReplicasOf(*map);
    promise.default_replicas = true;
    promise.redis_database = redis_database;
    const Status made = co_await control->CreateKeyspace(promise, deadline);
    if (made) continue;
    const Instant next = executor->Now() + backoff.Next();
    if (!MayCome(made.error()) || next >= deadline) co_return made;
    co_await runtime::SleepUntil(*executor, next);
  }
}

}  // namespace coterie::node
