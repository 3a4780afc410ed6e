#include "cli/cluster_command.h"

#include <utility>

#include "cli/command_line.h"

namespace coterie::cli {

void MakeClusterCommand(Command& command, Run& run, ClusterChoice& cluster, OutputFormat& format,
                        Run perform) {
  AddClusterChoice(command, cluster);
  AddOutput(command, format);
  command.OnChosen([&run, perform = std::move(perform)] { run = perform; });
}

}  // namespace coterie::cli
