#pragma once

// Classic mistakes of locks and of permissions, planted one at a time to prove that the tests would
// notice them.

#include "base/mutant.h"

namespace coterie::door::etcd {
enum class Mutant {
  kNone,
  kBarge,      ///< whoever has put a key has the lock
  kTrustNews,  ///< who waited for one key has the lock once that is gone
  kLeaveKey,   ///< a client that goes leaves its key
  // Of what a request touches: holes that etcd had.
  kTrustNested,    ///< a transaction in a transaction may do anything
  kTrustCompares,  ///< keys may be compared that may not be read
  kTellPrevious,   ///< who may put a key is told what it was
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::door::etcd
#define COT_LOCK_MUTANT(id) \
  COT_MUTANT_IS(::coterie::door::etcd::active_mutant, ::coterie::door::etcd::Mutant::id)
