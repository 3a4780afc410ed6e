#pragma once

#include <string>

#include "backup/manifest.h"
#include "client/cluster_nodes.h"

// The shards of a salvaged SQL database may come from different moments, so its indexes and
// constraints may disagree with its rows.
namespace coterie::cli {

/// Records in the manifest that a restore must call RepairSalvagedSql.
void MarkForSqlRepair(BackedUpKeyspace& saved);
bool NeedsSqlRepair(const BackedUpKeyspace& saved);

/// If `from` is marked, rebuilds the secondary indexes of the restored database `name`, checks its
/// foreign keys, and prints each problem to standard error. A violated unique index becomes an
/// ordinary one, and a violated foreign key NOT VALID. False: there was a problem. Blocks.
bool RepairSalvagedSql(const ClusterChoice& cluster, const BackedUpKeyspace& from,
                       const std::string& name);

}  // namespace coterie::cli
