#pragma once

// Mistakes of choosing who leads a site, planted one at a time to prove that the tests would notice
// them.

#include "base/mutant.h"

namespace coterie::multi_leader {
enum class Mutant {
  kNone,
  kGrantAfterStart,     ///< a copy that starts forgets that it may have granted a lease before
  kCountFromAnswer,     ///< a lease is counted from when it was granted, not from when it was asked
  kLeadWithoutHistory,  ///< who leads next does not fetch what others of the site have
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::multi_leader
#define COT_MULTI_LEADER_MUTANT(id) \
  COT_MUTANT_IS(::coterie::multi_leader::active_mutant, ::coterie::multi_leader::Mutant::id)
