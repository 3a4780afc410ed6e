#pragma once

// Classic mistakes of atomic commitment, planted one at a time to prove that the tests would notice
// them.

#include "base/mutant.h"

namespace coterie::atomic_commit {
enum class Mutant {
  kNone,
  kTellsBeforeChosen,  ///< two-phase: the decision is told before it is in the log
  kForgetsPrepared,    ///< a participant promises before that is durable
  kForgetsEmptyAbort,  ///< an abort of what was never prepared leaves nothing behind
  kCommitsBySilence,   ///< who has not voted in time is taken for a yes
  kHalfIsQuorum,       ///< three-phase: of four participants two are enough
  kHeedsAnyBallot,     ///< three-phase: a replaced coordinator still moves participants
  kIgnoresAttempts,    ///< three-phase: a new coordinator aborts, whatever was pre-committed
  kOldestAttempt,      ///< three-phase: it follows the first attempt, not the last
  kCountsHeardVotes,   ///< Paxos commit: votes count that are not chosen
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::atomic_commit
#define COT_COMMIT_MUTANT(id) \
  COT_MUTANT_IS(::coterie::atomic_commit::active_mutant, ::coterie::atomic_commit::Mutant::id)
