#pragma once

#include <span>

#include "placement/occupancy.h"

namespace coterie::placement {

/// Starts moves from the fullest nodes to the emptiest, by the measure that `occupancy` ranks by,
/// until the nodes are even or busy. Only replicas of `drafts` move, and none becomes more crowded.
///
/// Each move lowers the sum of the squared levels, a move for bytes never raises that sum for
/// requests, and moves by count ignore both. So under a constant load the moves come to an end.
void Rebalance(Occupancy& occupancy, std::span<ShardDraft* const> drafts);

}  // namespace coterie::placement
