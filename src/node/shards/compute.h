#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// A plan for this many shards takes about a millisecond.
inline constexpr std::size_t kShardsPlannedInlineMax = 2048;

/// Returns `plan()`, which reads `shards` shards and owns all that it reads. A large plan is
/// computed off the reactor.
template <class Result, class Plan>
runtime::Task<Result> ComputePlan(runtime::World* world, std::size_t shards, Plan plan) {
  if (shards <= kShardsPlannedInlineMax) co_return plan();
  const auto result = std::make_shared<Result>();
  co_await world->Offload([result, plan = std::move(plan)] { *result = plan(); });
  co_return std::move(*result);
}

}  // namespace coterie::node
