#pragma once

// Planted bugs of the connections in a large cluster, which their simulations must detect.

#include "base/mutant.h"

namespace coterie::node {
enum class SparseMutant {
  kNone,
  kHideDeath,          ///< the death of a peer without a connection is not reported
  kHideRestart,        ///< the same for its restart
  kCloseDuringCall,    ///< a connection counts as idle while a call awaits its reply
  kNeverClose,         ///< a connection that was used once stays open
  kAbandonFailedPeer,  ///< a peer is not dialed again after a failure
};
inline SparseMutant active_sparse_mutant = SparseMutant::kNone;
}  // namespace coterie::node
#define COT_SPARSE_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_sparse_mutant, ::coterie::node::SparseMutant::id)
