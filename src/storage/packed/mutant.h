#pragma once

// Mistakes that are planted in the cache, one at a time, to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::storage {
enum class PackedMutant {
  kNone,
  kIgnoresPut,
  kIgnoresLargePut,
  kIgnoresDeletion,
  kRangeDeletionEndsWithBlock,
  kIgnoresIngestion,
  kLoadsDuringIngestion,
  kKeepsFailedWrite,
  kReadErrorIsEnd,
  kJoinsAcrossGap,
  kIteratorSeesLaterWrites,
};
inline PackedMutant active_packed_mutant = PackedMutant::kNone;
}  // namespace coterie::storage
#define COT_PACKED_MUTANT(id) \
  COT_MUTANT_IS(::coterie::storage::active_packed_mutant, ::coterie::storage::PackedMutant::id)
