#pragma once

#include "base/status.h"
#include "coterie/map_delta.pb.h"
#include "node/control/codec.h"

namespace coterie::node {

/// What turns `before` into `after`, which may be any number of versions later. If `after` was
/// derived from `before`, the cost follows the number of changes and of keyspaces.
control::Delta DeltaOf(const ControlData& before, const ControlData& after);

/// The result shares with `data` all that the delta leaves unchanged. Errors: kStaleEpoch, if the
/// delta starts from another version; kMalformed.
Result<ControlData> ApplyDelta(ControlData data, const control::Delta& delta);

}  // namespace coterie::node
