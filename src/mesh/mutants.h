#pragma once

// Mistakes in the service mesh that the tests must notice.

#include "base/mutant.h"

namespace coterie::mesh {
enum class Mutant {
  kNone,
  kRouteBeforeCluster,    ///< a route does not wait for its clusters
  kDropUsedCluster,       ///< a cluster is removed while the proxy's routes still name it
  kForgetOnReconnect,     ///< the clusters of an earlier stream are not kept
  kMissRemoval,           ///< a removed instance does not count as a change of its service
  kWriteUnchecked,        ///< a write does not compare the index that it was computed from
  kReadWithoutBarrier,    ///< a consistent read trusts the local replica
  kRouteWithoutConsent,   ///< a route outlasts the consent of its destination
  kCheckOnlyDestination,  ///< the rules of a service that routes elsewhere are skipped
};
inline Mutant active_mutant = Mutant::kNone;
}  // namespace coterie::mesh
#define COT_MESH_MUTANT(id) \
  COT_MUTANT_IS(::coterie::mesh::active_mutant, ::coterie::mesh::Mutant::id)
