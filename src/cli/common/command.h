#pragma once

#include <functional>

#include "cli/common/command_line.h"

namespace coterie::cli {

/// What the chosen subcommand does once the command line is parsed; answers the exit code.
using Run = std::function<int()>;

// Each adds its subcommand to `app`, and sets `run` when it is the one chosen. `run` must outlive
// the parsing.
void AddStart(Command& app, Run& run);
void AddDemo(Command& app, Run& run);
void AddStatus(Command& app, Run& run);
void AddKeyspace(Command& app, Run& run);
void AddKv(Command& app, Run& run);
void AddNode(Command& app, Run& run);
void AddFault(Command& app, Run& run);
void AddSim(Command& app, Run& run);
void AddCert(Command& app, Run& run);
void AddUsers(Command& app, Run& run);  // user, role, auth, audit
void AddBench(Command& app, Run& run);
void AddImport(Command& app, Run& run);
void AddErrors(Command& app, Run& run);
void AddVersion(Command& app, Run& run);

}  // namespace coterie::cli
