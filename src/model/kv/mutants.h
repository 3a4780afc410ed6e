#pragma once

// Deliberate faults of the Redis model, which its property test must detect.

#include "base/mutant.h"

namespace coterie::kv {
enum class Mutant {
  kNone,
  kAbsorbPinned,         ///< a version that a reader has pinned is overwritten in memory
  kAbsorbCheckpointed,   ///< so is one that the checkpoint in progress has yet to write
  kKeepOrphans,          ///< versions newer than the last checkpoint survive a restart
  kPurgeEarly,           ///< replaced versions are deleted before their checkpoint is complete
  kForgetStoredDeleted,  ///< a deletion is dropped from memory although the engine has the record
  kIgnorePredecessor,    ///< effects are applied after any write with the expected revision
  kForgetDeletions,      ///< LastChange does not report a deletion that left no tombstone
  kStayComplete,         ///< the table counts as complete after an eviction
  kLoadPastEviction,     ///< loading goes on although a record was evicted
  kKeepOldVersion,   ///< a record without a version is written behind the version that it replaces
  kKeepUnversioned,  ///< purging leaves a replaced record that has no version
  kOverwritePinned,  ///< a checkpoint overwrites what a reader has pinned
  kOverwriteUnpurged,    ///< a checkpoint writes no versions although some are still to be purged
  kClearPinned,          ///< clearing takes the records away from pinned readers
  kForgetCleared,        ///< LastChange does not report the deletions of a clear
  kKeepLostWrites,       ///< the writes of batches in flight stay when another entry comes first
  kKeepAbandonedWrites,  ///< so do those of a batch that is given up before its proposal
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::kv
#define COT_KV_MUTANT(id) COT_MUTANT_IS(::coterie::kv::active_mutant, ::coterie::kv::Mutant::id)
