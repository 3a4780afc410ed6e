#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

// A CapturedProcess that works for a node, and must not outlive it.
namespace coterie::cli {

/// In the node: the standard input that carries `task`.
std::string WorkerInput(std::string_view task);
/// In the child: lowers its priority, has it killed when the thread that started it ends, and
/// returns the task. Error kInvalidArgument: that process is not its parent.
Result<std::string> BecomeWorker();

}  // namespace coterie::cli
