#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

/// Adds `schedule` to the command `backup`.
void AddBackupSchedules(Command& backup, Run& run);

}  // namespace coterie::cli
