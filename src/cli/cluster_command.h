#pragma once

#include "cli/cluster_nodes.h"
#include "cli/command.h"
#include "cli/output_format.h"

namespace coterie::cli {

/// What all commands have that ask a cluster and print what it says: which one, in which format,
/// and `perform`, which is run once all words are read. `cluster` and `format` outlive the parsing.
void MakeClusterCommand(Command& command, Run& run, ClusterChoice& cluster, OutputFormat& format,
                        Run perform);

}  // namespace coterie::cli
