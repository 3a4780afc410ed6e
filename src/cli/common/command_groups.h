#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/common/command_line.h"

namespace coterie::cli {

/// One section of a help text.
struct CommandGroup {
  std::string_view title;
  std::vector<const Command*> commands;  ///< never empty
};

/// Every subcommand of `parent`, once. The program's own commands are grouped by topic; one that
/// has no topic is in the last group.
std::vector<CommandGroup> GroupedCommands(const Command& parent);

/// The other names of the command `name` below the command `parent`: "ls" for "list".
std::vector<std::string> CommandAliases(std::string_view parent, std::string_view name);

}  // namespace coterie::cli
