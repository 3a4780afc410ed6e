#pragma once

// Classic mistakes around PBFT, planted one at a time to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::pbft {
enum class Mutant {
  kNone,
  kSmallQuorum,           ///< 2f votes are a quorum
  kSignatureUnchecked,    ///< any signature is taken for a good one
  kCheckpointUnverified,  ///< a checkpoint is believed without its votes
  kForgetsPrepared,       ///< a view change does not tell what was prepared
  kAmnesia,               ///< what was signed is not remembered after a restart
  kLatestViewIgnored,     ///< a new view takes a prepared batch, but not that of the latest view
  kVotesTwice,            ///< a second batch of the primary for the same place gets a vote, too
  kVotesWhileChanging,    ///< a replica that has given a view up goes on to vote in it
  kRequestUnchecked,      ///< what no client has signed is ordered
  kNeverComplains,        ///< a primary may be as slow, and as unfair, as no timer notices
  kGoesOnAfterTheEnd,     ///< a group that another one has taken over from executes what it ordered
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::pbft
#define COT_PBFT_MUTANT(id) \
  COT_MUTANT_IS(::coterie::pbft::active_mutant, ::coterie::pbft::Mutant::id)
