#pragma once

#include <memory>
#include <string_view>

namespace coterie::node {
class BackupWorkers;
}

// A node runs its backup schedules in child processes of its own program, because the code of
// backups blocks. The task is the child's standard input, and its reports are lines of its output.
namespace coterie::cli {

/// The only argument of such a child.
inline constexpr std::string_view kBackupWorkerArgument = "--backup-worker";

std::shared_ptr<node::BackupWorkers> NewBackupWorkers();
/// The child's main function.
int RunBackupWorker();

}  // namespace coterie::cli
