#pragma once

// Mistakes of backups, planted one at a time.

#include "base/mutant.h"

namespace coterie::node {
enum class BackupMutant {
  kNone,
  kTakeUnheard,      ///< a moment is fixed though others may have older writes
  kShowParts,        ///< what comes back is visible before it is whole
  kForgetPositions,  ///< consumers of streams begin anew
  kReadNow,          ///< what is partitioned by range is read as it is when it is asked for
};
inline BackupMutant active_backup_mutant = BackupMutant::kNone;
}  // namespace coterie::node
#define COT_BACKUP_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_backup_mutant, ::coterie::node::BackupMutant::id)
