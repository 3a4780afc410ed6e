#pragma once

// Mistakes of connections that change lanes, planted one at a time.

#include "base/mutant.h"

namespace coterie::door::redis {
enum class MigrationMutant {
  kNone,
  kLeaveInput,  ///< what came behind a command that goes back is forgotten
  kStayAway,    ///< a connection that is called back goes on where it is
};
inline MigrationMutant active_migration_mutant = MigrationMutant::kNone;
}  // namespace coterie::door::redis
#define COT_MIGRATION_MUTANT(id)                                 \
  COT_MUTANT_IS(::coterie::door::redis::active_migration_mutant, \
                ::coterie::door::redis::MigrationMutant::id)
