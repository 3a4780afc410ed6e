#include "model/tables/mutants.h"

#ifdef COTERIE_TABLES_MUTANTS
namespace coterie::tables {
Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::tables
#endif
