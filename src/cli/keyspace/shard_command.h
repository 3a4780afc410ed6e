#pragma once

#include <string>

#include "cli/common/command.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

void AddShards(Command& app, Run& run);
/// Prints what the shards of a keyspace hold and have to do, in the order of their keys; answers
/// the exit code.
int ShowHeat(const ClusterChoice& cluster, const std::string& keyspace, OutputFormat format);

}  // namespace coterie::cli
