#pragma once

// Mistakes planted one at a time, to prove that the tests would notice them.

#include "base/mutant.h"

namespace coterie::security {
enum class Mutant {
  kNone,
  kAnyRole,       ///< a client's certificate passes for a node's
  kAnyDate,       ///< an expired certificate is taken
  kCutIsTheEnd,   ///< a connection that was cut reads as one that has ended
  kPlainIsTaken,  ///< who speaks plain text is served all the same
  kNeverRevoked,  ///< what was revoked is taken
  kNeverAnew,     ///< new certificates wait for a restart
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::security
#define COT_SECURITY_MUTANT(id) \
  COT_MUTANT_IS(::coterie::security::active_mutant, ::coterie::security::Mutant::id)
