#pragma once

// Faults of the relay, planted one at a time.

#include <cstdint>

#include "base/mutant.h"

namespace coterie::relay {
enum class Mutant : std::uint8_t {
  kNone,
  kRebuildsBatch,  ///< a retry builds its batch again, with another producer
  kOrdersByCall,   ///< a transaction is ordered by its first effect, and not by its commit
  kKeepsQueues,    ///< a relay ignores the steps of another
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::relay
#define COT_RELAY_MUTANT(id) \
  COT_MUTANT_IS(::coterie::relay::active_mutant, ::coterie::relay::Mutant::id)
