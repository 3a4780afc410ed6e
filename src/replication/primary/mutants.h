#pragma once

// Classic mistakes of single-leader replication, planted one at a time to prove that the tests
// would notice them.

#include "base/mutant.h"

namespace coterie::primary {
enum class Mutant {
  kNone,
  kAnySuccessor,      ///< not the most complete copy leads next
  kHastyAppointment,  ///< a successor is appointed before enough copies have reported
  kEarlySuccessor,    ///< it starts while the former primary's lease may still hold
  kSkipRewind,        ///< a copy goes on with entries that no successor had
  kMergeOldest,       ///< the oldest beginnings are merged, whoever's newest entry is between them
  kChangeUnprepared,  ///< other copies count at once, whatever they have
  kLeaveWithoutCopy,  ///< the in-sync set changes before its members have what was acknowledged
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::primary
#define COT_PRIMARY_MUTANT(id) \
  COT_MUTANT_IS(::coterie::primary::active_mutant, ::coterie::primary::Mutant::id)
