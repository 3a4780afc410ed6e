#include "model/redis/commands/mutants.h"

namespace coterie::redis::ordered {

Mutant active_mutant = Mutant::kNone;

}  // namespace coterie::redis::ordered
