#pragma once

// Mistakes that the tests must notice.

#include "base/mutant.h"

namespace coterie::tables {
enum class Mutant {
  kNone,
  kIgnoreRangeDeletions,  ///< a read shows rows that a range deletion covers
  kPurgeUnstable,         ///< a tombstone is purged before every replica has it
  kJoinPurged,            ///< a repair brings back a field that was applied and purged
  kKeepDeadRun,           ///< a write into a dead run stays unread
  kSkipRowDeletion,       ///< a write of an element leaves its row's deletion in a dead run
  kStaleRangeDeletions,   ///< a new range deletion does not reach the cache
  kAckAtOne,              ///< a write is acknowledged by one replica at any consistency level
  kAckAnywhere,           ///< a replica in another data center counts for a local quorum
  kReadAlone,             ///< a read asks no other replica at any consistency level
  kSkipUnfinished,        ///< a conditional write does not finish the one decided before it
  kIgnoreRegister,        ///< a conditional write does not check that the register is unchanged
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::tables
#define COT_TABLES_MUTANT(id) \
  COT_MUTANT_IS(::coterie::tables::active_mutant, ::coterie::tables::Mutant::id)
