#pragma once

// Classic mistakes of a driver, planted one at a time to prove that the simulation would notice
// them.

#include "base/mutant.h"

namespace coterie::node {
enum class Mutant {
  kNone,
  kSendBeforePersist,    ///< what a message promises is not durable when it leaves
  kAckBeforeDurable,     ///< the core is told that a write is durable when it was only handed over
  kApplyBeforeCommit,    ///< entries are applied, and answered, as soon as they are appended
  kReadBeforeApplied,    ///< a barrier does not wait until the state has reached its index
  kReadAsDeposedLeader,  ///< a leader reads without asking whether it still leads
  kReadIndexOfFollower,  ///< a follower takes its own commit index for the leader's
  kForgetVoteOnCompaction,  ///< the hard state that goes with a compaction is empty
  kCompactBeforeFlush,      ///< the log forgets entries whose effects are not durable
  kInstallWithoutLogReset,  ///< the log keeps what it had beside an installed snapshot
  kRetryUnknown,            ///< a command that may have been placed is placed once more
  kRenewAsDeposedLeader,    ///< a lease is renewed without asking whether this node still leads
  kFollowBeforeDurable,     ///< a new map's replicas start before a restart would find the map
  kVoteAfterLogCut,         ///< a replica whose log lost its end goes on as if nothing was lost
  kGoOnInContradiction,     ///< a replica that contradicts what is committed goes on serving
  kRevokeAsDeposedLeader,   ///< a revocation decided by one leader is passed on to the next
  kLeasesAnewAtElection,    ///< a new leader gives every lease its whole time again
  kOwnClock,                ///< what others say of the time is not heard
  kDiskStaysFull,           ///< a disk that was full counts as full for good
  kRefuseWhatIsPlaced,      ///< what a full disk refuses is in the log before it is looked at
  kFullStopsRemovals,       ///< a full disk refuses what only removes, too
  kServeAfterRemoval,       ///< a node that learns that it was removed goes on
  kRaiseVersionAlone,       ///< a version becomes active before all nodes know it
  kTakeAllEntries,          ///< a follower takes entries however many wait to be applied
  kRenewUnheard,            ///< a renewal is the leader's alone: the others do not hear of it
  kOnlyLeaderArchives,      ///< a follower keeps no entries for a member that is down
  kCompactBeforeArchive,    ///< the log on disk forgets entries that the archive has only in memory
  kTrustArchive,            ///< archived entries are sent without a look at their checksum
  kMoveWithoutFlush,        ///< a replica moves to a reactor before its state is durable there
  kMoveWithoutLog,          ///< the same for its log
  kMoveWithoutTable,        ///< the stored shard table keeps the reactor that a replica has left
  kLeaseWithoutHorizon,     ///< a lease allows reads at any timestamp
  kLeadBelowHorizon,        ///< a new leader ignores the timestamps that a lease allowed
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::node
#define COT_NODE_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_mutant, ::coterie::node::Mutant::id)
