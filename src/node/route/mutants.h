#pragma once

// Classic mistakes of passing requests on, planted one at a time.

#include "base/mutant.h"

namespace coterie::node {
enum class RouteMutant {
  kNone,
  kNoSession,       ///< whoever is asked answers with what it has
  kWaitForSilent,   ///< a write waits for whoever has it, heard or not
  kMakeWhatIsLate,  ///< a write is made whenever it comes
  kBoundedForever,  ///< a log's replica that was up to date once stays so, however far it is behind
  kCheckAgeOnArrivalOnly,  ///< a write that arrived in time is applied after any wait
};
inline RouteMutant active_route_mutant = RouteMutant::kNone;
}  // namespace coterie::node
#define COT_ROUTE_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_route_mutant, ::coterie::node::RouteMutant::id)
