#pragma once

#include <string>
#include "client/demo_state.h"

// Membership changes that leave a demo with the nodes it had: a spare node joins and leaves. All of
// it blocks.
namespace coterie::cli {

/// The name that the next spare node gets.
std::string SpareNodeName(const DemoState& demo);

/// Error kInvalidArgument if the demo is so small that another node would raise the number of
/// replicas, and so could not leave again.
Status CheckDemoSizeForSpareNode(const DemoState& demo);

/// Adds a node, and gives it some seconds to receive replicas.
Status AddSpareNode(DemoState& demo);

/// Drains the node if it runs, and otherwise removes it as a failed one. If it has the last copy of
/// some data, it is restarted and drained. Returns when all replicas are rebuilt, and deletes the
/// node's data. It does nothing if the demo has no such node.
Status DropSpareNode(DemoState& demo, const std::string& name);

}  // namespace coterie::cli
