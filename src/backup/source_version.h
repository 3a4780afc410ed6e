#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"
#include "client/cluster_nodes.h"
#include "client/json.h"

// A restore stores SQL databases and users as they were saved, so a cluster that can still have
// older nodes must not get those of a newer format version. The functions that take a cluster
// block.
namespace coterie::cli {

Result<std::uint32_t> ActiveVersionOf(const ClusterChoice& cluster);
/// It waits for up to `limit`, since the nodes of a new cluster have yet to report their versions.
Result<bool> ReachesVersion(const ClusterChoice& cluster, std::uint32_t version, Duration limit);
/// The same for five seconds. Errors: kUnimplemented, with `reason`.
Status AwaitClusterVersion(const ClusterChoice& cluster, std::uint32_t version,
                           const std::string& reason);

/// Whether backups record `version`. Those of earlier releases record none.
bool IsRecordedVersion(std::uint32_t version);
/// Records the source cluster's active version in its saved users.
void RecordVersionOfUsers(std::uint32_t version, Json& users);
/// The same in a keyspace's declaration, if the keyspace can hold a SQL database.
void RecordVersionOfKeyspace(std::uint32_t version, Json& declared);

/// Each fails with kUnimplemented if the cluster's active version is below the recorded one.
Status CheckVersionOfUsers(const ClusterChoice& cluster, const Json& users);
Status CheckVersionOfKeyspace(const ClusterChoice& cluster, const Json& declared);

}  // namespace coterie::cli
