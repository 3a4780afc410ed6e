#pragma once

#include "cli/common/command.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// Adds --dir, --endpoints, --context, --certs, --user and --password-file.
void AddClusterChoice(Command& command, ClusterChoice& choice);
void AddCertificates(Command& command, std::string& certs);

/// What all commands have that ask a cluster and print what it says: which one, in which format,
/// and `perform`, which is run once all words are read. `cluster` and `format` outlive the parsing.
void MakeClusterCommand(Command& command, Run& run, ClusterChoice& cluster, OutputFormat& format,
                        Run perform);

}  // namespace coterie::cli
