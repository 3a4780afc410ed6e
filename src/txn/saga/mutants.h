#pragma once

// Classic mistakes of sagas, planted one at a time to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::saga {
enum class Mutant {
  kNone,
  kForgetsDoubt,   ///< what was not answered has not happened
  kUndoesInOrder,  ///< steps are undone as they come, not the last one first
  kBeginsEarly,    ///< a step does not wait for those before it
  kLosesCalls,     ///< a new coordinator waits for the answers of the dead one's calls
  kUndoesPivots,   ///< a saga is undone after its pivot
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::saga
#define COT_SAGA_MUTANT(id) \
  COT_MUTANT_IS(::coterie::saga::active_mutant, ::coterie::saga::Mutant::id)
