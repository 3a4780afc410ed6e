#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

/// Adds `coterie debug`.
void AddDebug(Command& app, Run& run);

}  // namespace coterie::cli
