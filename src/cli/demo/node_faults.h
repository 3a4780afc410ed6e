#pragma once

#include <string>
#include <vector>
#include "cli/demo/fault_plan.h"
#include "client/demo_state.h"
#include "runtime/real/undo_log.h"

// Faults that `verify`, `fault` and the tour inject into a demo. Nodes are given by name, and must
// exist. All of it blocks.
namespace coterie::cli {

std::vector<std::string> NodeNames(const DemoState& demo);

/// Cuts or restores links.
Status SetLinksCut(const DemoState& demo, const std::vector<Link>& links, bool cut);
/// Cuts or restores all links of one node.
Status SetIsolated(const DemoState& demo, const std::string& node, bool isolated);
/// Delays every message between nodes, or no longer.
Status DelayAllLinks(const DemoState& demo, Duration delay);

/// Returns when their processes have ended.
Status KillNodes(const DemoState& demo, const std::vector<std::string>& nodes);

/// Kills the nodes at the same time, and reverts what they had not synced. Returns the result of
/// each.
std::vector<Result<runtime::PowerLoss>> CutPower(const DemoState& demo,
                                                 const std::vector<std::string>& nodes);

/// Starts those whose processes have ended, and returns when all of them are ready.
Status RestartNodes(DemoState& demo, const std::vector<std::string>& nodes);

Status SetClockOffset(const DemoState& demo, const std::string& node, Duration offset);

/// Returns when the node has noticed, or has exited for lack of space.
Status SetDiskFull(const DemoState& demo, const std::string& node, bool full);

}  // namespace coterie::cli
