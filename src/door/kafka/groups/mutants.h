#pragma once

// Mistakes of coordinators, planted one at a time to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::door::kafka {
enum class Mutant {
  kNone,
  kKeepGeneration,     ///< a rebalance does not begin a new generation
  kAnyGeneration,      ///< who was left out may commit
  kNoFence,            ///< two consumers may go by one instance
  kSyncAlone,          ///< members are answered before the leader has shared out the work
  kImmortal,           ///< silent members stay
  kForgetAssignments,  ///< the next coordinator does not know who has what
  kAnswerUnsaved,      ///< members are answered before the next coordinator could know
  kGiveWhatIsTaken,    ///< a member is given what another has not given up yet
  kIgnoreSeek,         ///< a fetch session does not read an idle partition whose offset has moved
  kOfferOnce,          ///< a fetch session takes a partition for idle that still has records
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::door::kafka
#define COT_KAFKA_MUTANT(id) \
  COT_MUTANT_IS(::coterie::door::kafka::active_mutant, ::coterie::door::kafka::Mutant::id)
