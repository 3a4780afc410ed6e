#pragma once

// Classic mistakes of ordered commands, planted one at a time to prove that this room's properties
// would notice them.

#include "base/mutant.h"

namespace coterie::redis::ordered {
enum class Mutant {
  kNone,
  kWatchTheStore,    ///< EXEC compares with the store, not with what its batch wrote before it
  kGuardNothing,     ///< what was read is not compared when the transaction comes to its place
  kScanUnguarded,    ///< what comes to be among records that were passed is not compared
  kNoBarrier,        ///< what changes nothing is answered from whatever state is here
  kHalfScripts,      ///< what a script that is ended for its bounds has changed stays
  kPipelineApart,    ///< the commands of a pipeline run side by side, in no order
  kGroupUnguarded,   ///< how far a consumer group has read is not compared when a delivery comes
  kStaleCounts,      ///< what changes in a large collection after it was counted is not followed
  kStaleFunction,    ///< a function is called as it was read, whatever was loaded before its place
  kFollowFromNow,    ///< what changes between two questions of who follows is not told
  kBelieveTheLost,   ///< a batch is answered although others were faster and it did not happen
  kKeepTurn,         ///< a client that leaves a line while it is its turn lets nobody else try
  kWatchNothing,     ///< in a keyspace of ranges EXEC does not ask who has written what is watched
  kKeepDeadline,     ///< a field that is set anew expires when its old value would have
  kAnswerOverdue,    ///< commands are answered though not all fields that have expired are gone
  kForgetDeadlines,  ///< a pass over the deadlines does not note when the next key expires
  kReuseIdentity,    ///< a new collection has its name as its identity, like a deleted one
  kForgetGarbage,    ///< the records of a deleted key are not marked for removal
  kKeepIndexRecord,  ///< a key stays in the deadline index under a deadline that it no longer has
  kKeepOldChunks,    ///< a shorter value leaves chunks of the longer one behind
  kLayoutUnguarded,  ///< a write in the shared layout commits after its key was converted
  kKeepStrayExpiry,  ///< the conversion leaves the expiry record of a key that no longer exists
  kIgnoreInFlight,   ///< a batch reads the store without the writes of the batches before it
  /// A batch is answered as soon as it is proposed.
  kReplyBeforeCommit,
  /// A batch without writes is answered at once, although it has read uncommitted ones.
  kReplyToUncommittedRead,
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::redis::ordered
#define COT_ORDERED_MUTANT(id) \
  COT_MUTANT_IS(::coterie::redis::ordered::active_mutant, ::coterie::redis::ordered::Mutant::id)
