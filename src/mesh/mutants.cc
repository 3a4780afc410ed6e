#include "mesh/mutants.h"

namespace coterie::mesh {

Mutant active_mutant = Mutant::kNone;

}  // namespace coterie::mesh
