#pragma once

// Mistakes that are planted in the witness, one at a time, to prove that the tests would notice
// them.

#include "base/mutant.h"

namespace coterie::check {
enum class WitnessMutant {
  kNone,
  kUsesTwice,         ///< an unknown write that was brought in may be brought in once more
  kTakesNothingBack,  ///< after another choice, what was done since the one before it stays
  kComesEarly,        ///< an unknown write may take effect before it was sent
  kChoosesOnce,       ///< the first unknown write that fits is kept, whatever follows
};
inline WitnessMutant active_witness_mutant = WitnessMutant::kNone;
}  // namespace coterie::check
#define COT_WITNESS_MUTANT(id) \
  COT_MUTANT_IS(::coterie::check::active_witness_mutant, ::coterie::check::WitnessMutant::id)
