#include "storage/chunks/mutants.h"

namespace coterie::chunks {

Mutant active_mutant = Mutant::kNone;

}  // namespace coterie::chunks
