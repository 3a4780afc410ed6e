#pragma once

// Planted bugs that the tests of segment files must detect.

#include "base/mutant.h"

namespace coterie::storage::segments {
enum class Mutant {
  kNone,
  kNoSync,              ///< pointers are stored before their values are synced
  kNoDirectorySync,     ///< the name of a new segment is not synced
  kAppendsShareUnits,   ///< an append begins in the write unit of synced bytes
  kRemovesBeforeFlush,  ///< a file is removed while the durable state points into it
  kIgnoresViews,        ///< a file is removed while a view points into it
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::storage::segments
#define COT_SEGMENT_MUTANT(id)                               \
  COT_MUTANT_IS(::coterie::storage::segments::active_mutant, \
                ::coterie::storage::segments::Mutant::id)
