#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "node/control/control.h"
#include "runtime/task.h"
#include "runtime/world.h"

namespace coterie::node {

/// A rebuilt control store replays the log, and so passes through states without authentication.
/// This returns once it has the newest state, or `end` is set. In the first case it removes the
/// store's `damaged_copies` from the disk and from the list. All arguments outlive the task.
runtime::Task<void> AwaitRebuiltControl(runtime::World* world, Control* control,
                                        const std::optional<Error>* end,
                                        std::vector<std::string>* damaged_copies);

}  // namespace coterie::node
