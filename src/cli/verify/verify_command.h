#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

void AddVerify(Command& app, Run& run);

}  // namespace coterie::cli
