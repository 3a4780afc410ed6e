#pragma once

#include <cstdint>
#include <string>
#include "client/demo_state.h"

// Faults that `verify` and the tour inject into one node of a demo. All of it blocks.
namespace coterie::cli {

enum class NodeFault : std::uint8_t { kIsolate, kKill, kPause };

/// "isolate n1".
std::string NodeFaultName(NodeFault fault, const DemoNode& node);
Status BeginNodeFault(const DemoState& demo, NodeFault fault, std::size_t node);
/// Returns once the node responds again.
Status EndNodeFault(DemoState& demo, NodeFault fault, std::size_t node);

}  // namespace coterie::cli
