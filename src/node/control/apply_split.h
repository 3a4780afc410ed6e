#pragma once

#include "node/control/apply.h"

namespace coterie::node {

/// One step of a leaderless shard's split (node/leaderless/README.md, "Splits"). Errors:
/// kStaleEpoch (the shard or its split has changed, or it is being moved); kInvalidArgument (it
/// cannot split).
ControlOutcome Apply(ControlData& data, const control::ChangeSplit& command);

}  // namespace coterie::node
