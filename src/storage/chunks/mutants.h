#pragma once

// Mistakes in file storage that the tests must notice.

#include "base/mutant.h"

namespace coterie::chunks {
enum class Mutant {
  kNone,
  kSealWithoutSync,   ///< a fragment is acknowledged before it is on disk
  kTrustDisk,         ///< a frame is served without checking it
  kNeverRebuild,      ///< lost fragments are not replaced
  kKeepGarbageRow,    ///< a committed blob is still listed for collection
  kListFilesLate,     ///< files are listed after the rows that they are compared with
  kRenameInTwoSteps,  ///< a rename commits the new name before it removes the old one
  kCopyUnchecked,     ///< a copy commits bytes that its source no longer has
  kCollectShared,     ///< a shared blob is collected when the first of its objects goes
  kConvertInPlace,    ///< a conversion replaces the old fragments before the new ones are written
  kForgetScrubs,      ///< a restart skips the fragments that became due for scrubbing meanwhile
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::chunks
#define COT_FILES_MUTANT(id) \
  COT_MUTANT_IS(::coterie::chunks::active_mutant, ::coterie::chunks::Mutant::id)
