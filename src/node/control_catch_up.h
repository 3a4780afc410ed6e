#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "node/control/control.h"
#include "node/host/peers.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// Has every other node of the map store all earlier changes of the control keyspace, and returns
/// the names of those that have not confirmed it by `deadline`. A node of an earlier release
/// confirms only that it can be reached. The pointers outlive the call.
runtime::Task<std::vector<std::string>> CatchUpAllNodes(runtime::World* world, Peers* peers,
                                                        placement::ClusterMapPtr map, NodeId self,
                                                        Instant deadline);

/// The handler of Method::kCatchUpControl.
runtime::Task<Result<std::string>> ServeCatchUp(Control* control, Instant deadline);

}  // namespace coterie::node
