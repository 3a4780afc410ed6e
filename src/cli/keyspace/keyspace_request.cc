#include "cli/keyspace/keyspace_request.h"

#include <utility>

#include "cli/common/cluster_command.h"
#include "cli/common/command_line.h"

namespace coterie::cli {

Command& AddKeyspaceRequest(Command& parent, Run& run, const std::string& name,
                            const std::string& help, KeyspaceRequest& request,
                            const std::string& of, Run perform) {
  Command* command = parent.AddSubcommand(name, help);
  command->AddOption("keyspace", request.keyspace, of)->Required();
  MakeClusterCommand(*command, run, request.cluster, request.format, std::move(perform));
  return *command;
}

}  // namespace coterie::cli
