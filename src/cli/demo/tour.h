#pragma once

#include "client/demo_state.h"

namespace coterie::cli {

/// `coterie demo --tour`. Returns whether the checker found the history valid. Blocks.
/// Requires: the demo runs, with three nodes or more.
Result<bool> GiveTour(DemoState demo, SignalWatch& signals);

}  // namespace coterie::cli
