#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

/// As those of command.h: `coterie bft`.
void AddBft(Command& app, Run& run);

}  // namespace coterie::cli
