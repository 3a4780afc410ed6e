#pragma once

// Planted bugs of the map feed, which its simulations must detect.

#include "base/mutant.h"

namespace coterie::node {
enum class MapFeedMutant {
  kNone,
  kPublishUnstored,  ///< a follower publishes a map that it has not stored
  kReuseBarrier,     ///< a linearizable barrier returns the result of an earlier one
  kKeepUpstream,     ///< a follower stays with an upstream that has failed
  kSendWholeState,   ///< every change is sent as the whole state
};
inline MapFeedMutant active_map_feed_mutant = MapFeedMutant::kNone;
}  // namespace coterie::node
#define COT_MAP_FEED_MUTANT(id) \
  COT_MUTANT_IS(::coterie::node::active_map_feed_mutant, ::coterie::node::MapFeedMutant::id)
