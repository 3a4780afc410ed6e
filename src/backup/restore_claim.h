#pragma once

#include <string>

#include "backup/copy.h"
#include "base/status.h"

namespace coterie::cli {

/// Stops any restore that fills the keyspace in place, and waits for its blocks on all reachable
/// nodes. Returns the caller's BackupCopy::fence. Errors: as AskCluster. Blocks.
Result<std::string> ClaimForRestore(const BackupCopy& copy, const std::string& keyspace);

}  // namespace coterie::cli
