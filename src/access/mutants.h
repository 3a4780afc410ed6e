#pragma once

// Mistakes planted one at a time, to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::access {
enum class Mutant {
  kNone,
  kIgnoreEnd,       ///< a range is judged by its first key
  kNoUnion,         ///< grants that meet do not make one
  kOneKeyspace,     ///< a grant holds in every keyspace
  kInsideOnly,      ///< grants to every keyspace do not hold where another grant names one
  kAlwaysInherits,  ///< NOINHERIT does not keep a member from its roles' grants
  kReusesIds,       ///< a new user has the id of an earlier one of the same name
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::access
#define COT_ACCESS_MUTANT(id) \
  COT_MUTANT_IS(::coterie::access::active_mutant, ::coterie::access::Mutant::id)
