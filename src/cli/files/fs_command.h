#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

void AddFiles(Command& app, Run& run);

}  // namespace coterie::cli
