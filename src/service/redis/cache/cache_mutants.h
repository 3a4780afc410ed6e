#pragma once

// Faults in expiry and eviction that cache_test.cc must notice.

#include "base/mutant.h"

namespace coterie::redis::ordered {
enum class CacheMutant {
  kNone,
  kFixedExpiryStep,  ///< a step of expiry removes one batch, however many keys were written
  kNoBackpressure,   ///< writers do not wait for eviction
  kIgnoreGarbage,    ///< keys are evicted for the bytes of keys that are deleted already
  kTrustPicks,       ///< a victim is evicted although it has changed since it was picked
};
inline CacheMutant active_cache_mutant = CacheMutant::kNone;
}  // namespace coterie::redis::ordered
#define COT_CACHE_MUTANT(id)                                    \
  COT_MUTANT_IS(::coterie::redis::ordered::active_cache_mutant, \
                ::coterie::redis::ordered::CacheMutant::id)
