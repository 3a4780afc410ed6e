#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

/// As those of command.h: `coterie etcd`.
void AddStartEtcd(Command& app, Run& run);

}  // namespace coterie::cli
