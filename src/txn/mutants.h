#pragma once

// Classic mistakes of transactions over several shards, planted one at a time to prove that the
// tests would notice them.

#include "base/mutant.h"

namespace coterie::txn {
enum class Mutant {
  kNone,
  kNoRefresh,          ///< a transaction that was moved to a later time does not look again
  kNoTimestampCache,   ///< a leader forgets what was read
  kForgetfulLeader,    ///< only the next leader does
  kAnswerFirst,        ///< the client is answered before the record is written
  kLoseIntents,        ///< intents are removed, whatever became of their transaction
  kReadPastIntents,    ///< a reader takes no notice of them
  kReadPastWrites,     ///< a reader does not wait for earlier writes that are on their way
  kIgnoreAbort,        ///< a transaction commits although another has aborted it
  kSplitLosesIntents,  ///< a split leaves the right side without the intents on its keys
  kSplitForgetsReads,  ///< the right side does not know until when its keys were read
  kReadWhileSplit,     ///< a leader reads keys that a split has taken away, but not yet here
  kMergeBehind,        ///< a shard takes in what a replica has that lags
  kKeepWrites,         ///< going back to a savepoint forgets nothing
  kLosePieces,         ///< of a large transaction only the first pieces are written
  kPageGap,            ///< a scan goes on one key too late
  kTrustLocks,         ///< nobody looks whether a lock has outlasted its leader
  kSeeBeyondLocks,     ///< nor does one look who goes on to read at a later time
  kWriteLater,         ///< what it has locked in other shards is looked at for an earlier time
  kNoLocks,            ///< everybody gets a lock at once
  kNoCircles,          ///< those who wait for each other are not found
  kMixTimes,           ///< what is read together is not all of one time
  kIgnorePushes,       ///< intents that came too late for their record count all the same
  kLeaveStaged,        ///< who begins anew leaves a record that others may prove
  kResolveFirst,       ///< intents become values while the record only promises them
  kTrustPromises,      ///< nobody looks whether what a record has promised is there
  kUnlockOneSide,      ///< what was locked beyond a new border stays locked
  kRefuteLoosely,      ///< what was missed when a record was refuted may still come
  kForgiveLostLocks,   ///< a lock that was lost counts as held if its key is unchanged
  kPassBlindly,        ///< what was prepared is read past, be it committed by now
  kPresumeDead,        ///< an inquiry takes a transaction that lives for aborted

  kListPassesIntents,  ///< a list is read without regard to intents
  kListReadsNewest,    ///< a list returns versions that are later than its time
  kListLeavesNoMarks,  ///< a leader forgets that the keys of a list were read
  kListForgetsReads,   ///< a coordinator does not refresh them
  kTrustsRangeLocks,   ///< a commit does not notice that its range locks were lost

  kGrantsCancelledLock,   ///< a request that its transaction has cancelled is granted later
  kLateUnlockReleases,    ///< a late Unlock releases a lock that was taken again
  kForgetsUnlockedReads,  ///< a commit does not check a lock's value once it is free

  kSnapshotMoves,        ///< a snapshot moves on to a later commit at its first visit of a shard
  kSnapshotByOwnClock,   ///< a snapshot ignores the clocks of other nodes
  kSnapshotUnannounced,  ///< nodes whose clocks are behind do not learn a snapshot's time
  kIgnoresLostRecords,   ///< a snapshot skips a commit whose record was in an unreachable shard
  kCommitsIntoSnapshot,  ///< a transaction commits at the time of its last statement

  kSeesLaterWrites,       ///< a snapshot sees buffered writes that came after it
  kSeesLaterIntents,      ///< the same of flushed writes
  kFlushForgetsVersions,  ///< a flush replaces an intent whose value a snapshot or savepoint needs
  kKeepFlushedWrites,     ///< a rollback to a savepoint leaves what was flushed since
  kUndoUnordered,         ///< a late duplicate of a flush brings back what was rolled back
  kCommitsUndone,         ///< an intent that was rolled back becomes a value
  kNoWriteFloor,          ///< a key that an undone intent has guarded is written before its commit
  kIgnoreGuards,          ///< a commit does not check the spans that it relies on

  kHidesCommittedRuns,  ///< a committed run is not read until it is converted
  kSplitLosesOutcome,   ///< the right side of a split takes a committed run for a pending one
  kMergeLosesRuns,      ///< a merge takes in the records of runs, but not their outcomes

  kDeadSpanMissesWrites,  ///< a dead span stays although one of its keys gets a value
  kDeadSpanMissesRuns,    ///< the same if the value is in a committed run
  kDeadSpanHidesPast,     ///< a read passes keys that were deleted after its time
  kDeadSpanTakesLater,    ///< a key that was written after a read's time counts as dead
  kDeadSpanJoinsEarly,    ///< joined dead spans get the earlier of their times

  kNoCommitMarker,        ///< an intent is resolved before its record, and leaves no proof
  kGrantOldValue,         ///< a lock that passes a committed intent returns the value below it
  kIgnoreConditions,      ///< a conditional write replaces a value
  kCommitsLateDuplicate,  ///< a late duplicate of an intent counts as the committed one

  kIngestOverRecords,  ///< a leader ingests into a span that is not vacant
  kIngestIntoPast,     ///< ingested versions get a time that may have been read
  kSplitMissesIngest,  ///< the right side does not follow an ingested block

  kBlockOverIntents,      ///< a flushed block replaces or doubles the intents on its keys
  kBlockUnchecked,        ///< the versions under a flushed block are never compared
  kTrustsUncheckedBlock,  ///< nor are they when that block is sent again key by key
  kConvertedTwice,        ///< a version is shown both in its converted file and in its run
  kConvertsBeforeCommit,  ///< a converted file may survive a crash that its commit does not

  kSpanIntentAdmitsWriters,  ///< others write the keys that a span intent deletes
  kSpanIntentInvisible,      ///< readers pass a span intent without pushing it
  kSpanUnclaimed,            ///< a span is deleted although its keys have changed since the read
  kTombstoneHidesInserts,    ///< a range deletion takes keys that others inserted before its commit
  kSpanUndoUnordered,        ///< a late duplicate brings back a span deletion that was rolled back
  kSplitLosesSpanIntents,    ///< the right side of a split gets no part of a span intent
  kPageLockIgnoresChanges,   ///< a page is locked although its keys have changed since the read
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::txn
#define COT_TXN_MUTANT(id) COT_MUTANT_IS(::coterie::txn::active_mutant, ::coterie::txn::Mutant::id)
