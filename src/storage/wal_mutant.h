#pragma once

// Mistakes that are planted in the log, one at a time, to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::storage {
enum class WalMutant {
  kNone,
  kRetriesFailedSync,     ///< a failed fsync is retried
  kChecksumWithoutPlace,  ///< a frame's position is not checked
  kDamageIsTornTail,      ///< damage before later frames is cut off like a torn write
  kNoDirectorySync,       ///< the directory is not synced after a new segment
  kFramesShareUnits,      ///< frames are aligned to less than the disk writes at once
  kTrustsTheEnd,          ///< a missing end of the log is not noticed
  kNoFrameSync,           ///< a frame is acknowledged without a sync
};
inline WalMutant active_wal_mutant = WalMutant::kNone;
}  // namespace coterie::storage
#define COT_WAL_MUTANT(id) \
  COT_MUTANT_IS(::coterie::storage::active_wal_mutant, ::coterie::storage::WalMutant::id)
