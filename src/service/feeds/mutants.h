#pragma once

// Mistakes of feeds, planted one at a time.

#include "base/mutant.h"

namespace coterie::node {
enum class FeedMutant {
  kNone,
  kDoNotWait,      ///< a change is told though a shard may have an earlier one
  kLoseRightSide,  ///< what a split takes away from a shard is not asked for
  kRepeat,         ///< who comes again is told once more what it had of the last millisecond
  kTrustPlace,     ///< nobody looks whether what a position names is still there
};
inline FeedMutant active_feed_mutant = FeedMutant::kNone;
}  // namespace coterie::node
#define COT_FEED_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_feed_mutant, ::coterie::node::FeedMutant::id)
