// HELP of commands that have subcommands.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "door/redis/door_state.h"
#include "model/redis/reply/text.h"

namespace coterie::door::redis {
namespace {

struct HelpLine {
  CommandId command;
  std::string_view usage, meaning;
};
constexpr std::array kHelp = {
#define COT_HELP(command, usage, meaning) HelpLine{CommandId::command, usage, meaning},
#include "model/redis/words/help.inc"
#undef COT_HELP
};

}  // namespace

void RunHelp(const Command& command, Reply& reply) {
  std::vector<std::string> lines = {fmt::format(
      "{} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:", ToUpper(command.name))};
  for (const HelpLine& line : kHelp) {
    if (line.command != command.id) continue;
    lines.emplace_back(line.usage);
    lines.push_back(fmt::format("    {}", line.meaning));
  }
  if (lines.size() == 1) {
    for (const Subcommand& one : SubcommandsOf(command.id))
      if (one.name != "help") lines.push_back(ToUpper(one.name));
  }
  lines.emplace_back("HELP");
  lines.emplace_back("    This text.");
  reply.Array(lines.size());
  for (const std::string& line : lines) reply.Simple(line);
}

}  // namespace coterie::door::redis
