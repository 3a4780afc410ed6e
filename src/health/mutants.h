#pragma once

// Deliberate bugs of the verdict, for sim/server/operator_sim_test.cc.

#include "base/mutant.h"

namespace coterie::cli {
enum class HealthMutant {
  kNone,
  kIgnoreChunks,  ///< only the replicas of shards count
};
inline HealthMutant active_health_mutant = HealthMutant::kNone;
}  // namespace coterie::cli
#define COT_HEALTH_MUTANT(id) \
  COT_MUTANT_IS(::coterie::cli::active_health_mutant, ::coterie::cli::HealthMutant::id)
