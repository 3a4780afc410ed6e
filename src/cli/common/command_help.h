#pragma once

#include <string>

#include "cli/common/command_line.h"
#include "client/json.h"

namespace coterie::cli {

/// The text of `--help`, wrapped at 100 columns.
std::string HelpText(const Command& command);

/// The option's description, followed by its constraints, default and environment variable.
std::string FullDescription(const OptionHelp& option);

/// The command with its options and all commands below it, for `coterie help --output json`.
Json HelpDocument(const Command& command);

}  // namespace coterie::cli
