#pragma once

// Classic mistakes of a convergent replica, planted one at a time to prove that the simulation
// would notice them.

#include "base/mutant.h"

namespace coterie::node {
enum class LeaderlessMutant {
  kNone,
  kAckBeforeJournal,      ///< a batch is acknowledged before its mutations are durable
  kSkipGap,               ///< a mutation is applied though one before it is missing
  kCountFailureDomains,   ///< replicas that fail together count as many
  kServeAfterLogCut,      ///< a replica whose journal lost its end goes on as if it had not
  kKeepForgotten,         ///< a replica that compares keeps what was removed and forgotten
  kReuseDots,             ///< a shard that comes back is counted on from what the others know
  kAckPartOfBatch,        ///< a batch is acknowledged once one of its lanes has its part
  kForgetCauses,          ///< a mutation is applied before what it rests on
  kShowWhatMayGo,         ///< a site's leader shows what no other copy of the site has
  kWriteWithoutReading,   ///< a write is made on this replica's state, however far behind that is
  kExpireWithoutReading,  ///< a key is removed by a deadline that other replicas have extended
  kSplitMissesWrites,     ///< a split does not copy a cell again that has changed
  kSplitForgetsHalves,    ///< a restart loses the halves that were reported
};
inline LeaderlessMutant active_leaderless_mutant = LeaderlessMutant::kNone;
}  // namespace coterie::node
#define COT_LEADERLESS_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_leaderless_mutant, ::coterie::node::LeaderlessMutant::id)
