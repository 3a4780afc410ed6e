#pragma once

#include <string>

#include "cli/common/command.h"
#include "cli/common/output_format.h"
#include "client/cluster_nodes.h"

namespace coterie::cli {

/// What every subcommand is told that asks a cluster about one keyspace.
struct KeyspaceRequest {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string keyspace;
};

/// Adds such a subcommand, with the keyspace as its first word, which `of` describes. `perform` is
/// what it does. `request` outlives the parsing.
Command& AddKeyspaceRequest(Command& parent, Run& run, const std::string& name,
                            const std::string& help, KeyspaceRequest& request,
                            const std::string& of, Run perform);

}  // namespace coterie::cli
