#pragma once

#include <cstdio>
#include <string>
#include <vector>

#include "backup/cluster_plan.h"
#include "backup/restore.h"
#include "base/status.h"

namespace coterie::cli {

struct ClusterRestoreOptions {
  ClusterRestoreGoal goal;
  std::string scratch;
  bool keep_revisions = false;
  bool dry_run = false;
  bool source_had_no_auth = false;  ///< as in AccessRestore
  std::FILE* out = stdout;          ///< gets the plan and the progress
};

struct ClusterRestoreReport {
  Json plan;
  Json restored;  ///< the names of the keyspaces, also of those that an earlier run has restored
  bool sound = true;  ///< the plan has no shortfall, and no salvaged database has a fault
};

/// Restores users, all keyspaces, then views and settings, or resumes such a restore. Errors: as
/// ChooseRestoreTimes and RestorePast. Blocks.
Result<ClusterRestoreReport> RestoreWholeCluster(const RestoreSpec& spec, AdminSession& session,
                                                 OpenBackup& backup,
                                                 const ClusterRestoreOptions& options);

/// Has the views among these restored keyspaces follow their sources again, and returns a line for
/// each. It only warns of a failure, since the data is back.
std::string ResumeViews(const ClusterChoice& cluster, const std::vector<std::string>& keyspaces);

}  // namespace coterie::cli
